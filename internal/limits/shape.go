package limits

import "go.yaml.in/yaml/v3"

// CheckJSON holds a text against this limit on its items, and against JSONDepth. An item is an
// element of a list, or an object that is none: of three bytes, a decoder makes a whole struct.
// It takes no memory, which json.Decoder's tokens do, and leaves syntax to the decoder.
func (l *Limit) CheckJSON(data []byte) error {
	var items int64
	open := make([]byte, 0, 64) // the brackets around this place
	quoted := false
	for i := 0; i < len(data); i++ {
		inList := len(open) > 0 && open[len(open)-1] == '['
		switch c := data[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			if c == '[' || !inList { // a list's bracket stands for its first element
				items++
			}
			if open = append(open, c); int64(len(open)) > JSONDepth.Most {
				return JSONDepth.Err()
			}
		case (c == ']' || c == '}') && len(open) > 0:
			open = open[:len(open)-1]
		case c == ',' && inList:
			items++
		}
	}
	return l.Check(items)
}

// CheckYAML holds a text against this limit on its size, also with its aliases written out, as a
// conversion to JSON does. A text that is no YAML is an error too.
func (l *Limit) CheckYAML(data []byte) error {
	if err := l.Check(int64(len(data))); err != nil {
		return err
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return err
	}
	var sum int64
	for todo := []*yaml.Node{&doc}; len(todo) > 0 && sum <= l.Most; {
		n := todo[len(todo)-1]
		if n.Alias != nil {
			n = n.Alias
		}
		sum += int64(len(n.Value) + len(n.Content))
		todo = append(todo[:len(todo)-1], n.Content...)
	}
	return l.Check(sum)
}
