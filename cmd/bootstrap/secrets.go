package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
)

var (
	// secretKey is found anywhere in a value: age-keygen writes comments before a key, and a bundle is JSON.
	secretKey = regexp.MustCompile(`(?i)AGE-SECRET-KEY-(PQ-)?1[a-z0-9]{20}|PRIVATE KEY-----`)
	valueName = regexp.MustCompile(`^(--[a-z][a-z-]*|` + config.EnvPrefix + `\w+)(?:=|$)`)
	password  = regexp.MustCompile(`://[^\s/:?]*(:[^\s/]+@)`)
	// port is no password: archive:s3://b?endpoint=https://host:7070@latest.
	port = regexp.MustCompile(`^:(\d{1,5}[&@]|[\da-f:]*\])`)
)

// noSecretKey refuses a secret key that was given instead of its file's name, before a message or a log can
// repeat it.
func noSecretKey(args, environ []string) error {
	refuse := func(named ...string) error {
		name := "an argument"
		for _, word := range named {
			if m := valueName.FindStringSubmatch(word); m != nil {
				name = m[1]
			}
		}
		return fmt.Errorf("%s is a secret key itself, which is not repeated here. Write it to a file that only "+
			"you can read, and name that file", name)
	}
	for i, arg := range args {
		if secretKey.MatchString(arg) {
			return refuse(args[max(0, i-1)], arg)
		}
	}
	for _, variable := range environ {
		for _, flag := range config.Names() {
			if strings.HasPrefix(variable, config.EnvName(flag)+"=") && secretKey.MatchString(variable) {
				return refuse(variable)
			}
		}
	}
	return nil
}

// withoutPasswords is for errors, which repeat a URL, or a part of it, that was given where none belongs.
func withoutPasswords(said string, args []string) string {
	for _, m := range password.FindAllStringSubmatch(said+" "+strings.Join(args, " "), -1) {
		if !port.MatchString(m[1]) {
			said = strings.ReplaceAll(said, m[1], ":xxxxx@")
		}
	}
	return said
}
