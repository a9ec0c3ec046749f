package pki

import (
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
)

const (
	modeKey  fs.FileMode = 0o600
	modeCert fs.FileMode = 0o644
	modeDir  fs.FileMode = 0o700
)

// work is what is left to do.
type work struct {
	ca     authority
	todo   []todo // in the order in which it is written
	create []string
	use    []string
}

type todo struct {
	kind kind
	key  crypto.Signer // an existing key that has no certificate yet; nil: make one
}

func (w *work) note(pkiDir string, n Name, have half) {
	c, k := CertFile(pkiDir, n), KeyFile(pkiDir, n)
	switch have {
	case none:
		w.create = append(w.create, k, c)
	case keyOnly:
		w.use, w.create = append(w.use, k), append(w.create, c)
	case certOnly:
		w.use = append(w.use, c)
	case both:
		w.use = append(w.use, k, c)
	}
}

// look reads everything, writes nothing, and refuses files that cannot be used.
func look(p *Params) (*work, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	ca, err := readCA(p.PKIDir)
	if err != nil {
		return nil, err
	}
	w := &work{ca: ca}
	w.note(p.PKIDir, CA, ca.have)
	for _, k := range leaves {
		certFile, keyFile := CertFile(p.PKIDir, k.name), KeyFile(p.PKIDir, k.name)
		pr, err := readPair(certFile, keyFile)
		if err != nil {
			return nil, err
		}
		if err := usable(pr, ca, certFile, keyFile, CertFile(p.PKIDir, CA)); err != nil {
			return nil, err
		}
		w.note(p.PKIDir, k.name, pr.have)
		if pr.have != both {
			w.todo = append(w.todo, todo{kind: k, key: pr.key})
		}
	}
	if len(w.todo) > 0 && ca.have != none && ca.have != keyOnly {
		if err := ca.canSign(p.PKIDir, p.now()); err != nil {
			return nil, fmt.Errorf("%s has to be made: %w", CertFile(p.PKIDir, w.todo[0].kind.name), err)
		}
	}
	return w, nil
}

// usable refuses a certificate that is incomplete or of another CA. A key without a certificate is
// usable.
func usable(pr pair, ca authority, certFile, keyFile, caFile string) error {
	switch pr.have {
	case none, keyOnly:
		return nil
	case certOnly:
		return fmt.Errorf("%s exists and its key %s does not; restore the key, or move the certificate away and new "+
			"ones are made", certFile, keyFile)
	}
	if !samePublic(pr.certs[0].PublicKey, pr.key) {
		return fmt.Errorf("%s does not belong to %s: the keys differ; restore the one that was replaced, or move both "+
			"away", keyFile, certFile)
	}
	if len(ca.certs) == 0 {
		return fmt.Errorf("%s exists and the CA that signed it, %s, does not; restore the CA, or move the "+
			"certificates away", certFile, caFile)
	}
	if !signedBy(pr.certs[0], pr.certs[1:], ca.certs) {
		return fmt.Errorf("%s was signed by %q, not by the CA in %s (%q); use the CA that belongs to it, or move the "+
			"pair away and a new one is made",
			certFile, pr.certs[0].Issuer, caFile, ca.certs[0].Subject)
	}
	return nil
}

// Plan lists the files that EnsureNode would create and those that it would use, in the order of
// writing. It writes nothing, and fails if EnsureNode would.
func Plan(p Params) (create, use []string, err error) {
	if p.Bundle != nil {
		_, create, use, err = p.brought()
		return create, use, err
	}
	w, err := look(&p)
	if err != nil {
		return nil, nil, err
	}
	return w.create, w.use, nil
}

// EnsureNode makes the CA, if there is none, and every certificate that the node lacks. It uses
// existing files and never overwrites them. If one of them cannot be used, it writes nothing. After
// an error or a crash, call it again: it completes what is there. Only one caller can run at a
// time.
// A certificate that has expired or lacks a SAN counts as usable here. Inspect reports it.
func EnsureNode(p Params) (created, used []string, err error) {
	if err := p.check(); err != nil {
		return nil, nil, err
	}
	if err := durable.MkdirAll(p.PKIDir, modeDir); err != nil {
		return nil, nil, fmt.Errorf("make the PKI directory: %w", err)
	}
	unlock, err := lockDirs(p.PKIDir)
	if err != nil {
		return nil, nil, err
	}
	defer unlock()
	if p.Bundle != nil {
		files, create, use, err := p.brought()
		if err != nil {
			return nil, nil, err
		}
		return create, use, writeMissing(files)
	}
	w, err := look(&p)
	if err != nil {
		return nil, nil, err
	}
	if err := w.ensureCA(&p, &created); err != nil {
		return created, w.use, err
	}
	for _, t := range w.todo {
		key, err := ensureKey(t.key, KeyFile(p.PKIDir, t.kind.name), &created)
		if err != nil {
			return created, w.use, err
		}
		crt, err := w.ca.sign(t.kind, &p, key.Public())
		if err != nil {
			return created, w.use, err
		}
		if err := put(CertFile(p.PKIDir, t.kind.name), crt, modeCert, &created); err != nil {
			return created, w.use, err
		}
	}
	return created, w.use, nil
}

// brought is look for a node whose files come in a bundle.
func (p *Params) brought() (files []file, create, use []string, err error) {
	if err := p.Bundle.isFor(p.Node); err != nil {
		return nil, nil, nil, err
	}
	if files, err = p.Bundle.files(p.PKIDir); err != nil {
		return nil, nil, nil, err
	}
	if err := p.Bundle.hasNames(p); err != nil {
		return nil, nil, nil, err
	}
	create = absent(files)
	for _, f := range files {
		if !slices.Contains(create, f.path) {
			use = append(use, f.path)
		}
	}
	return files, create, use, conflicts(files)
}

// hasNames refuses a bundle that was made for other addresses than the node is given now.
func (b *Bundle) hasNames(p *Params) error {
	want, err := nodeSANs(p.Node, p.ProxyAddresses)
	if err != nil {
		return err
	}
	certs, err := parseCerts([]byte(b.Leaves[Server].Cert))
	if err != nil {
		return err
	}
	if wrong := wrongSANs(certs[0], kind{server: true}, sansFrom(append(want.list(), p.ExtraSANs...))); wrong != nil {
		return fmt.Errorf("the bundle's certificates do not fit this node (%s); give the addresses and names for "+
			"which they were made", join(wrong))
	}
	return nil
}

func (w *work) ensureCA(p *Params, created *[]string) error {
	if w.ca.have == both || w.ca.have == certOnly {
		return nil
	}
	key, err := ensureKey(w.ca.key, KeyFile(p.PKIDir, CA), created)
	if err != nil {
		return err
	}
	cert, crt, err := selfSign(key, p.now(), p.caLife())
	if err != nil {
		return err
	}
	w.ca = authority{certs: append(w.ca.certs, cert), cert: cert, key: key, have: both}
	return put(CertFile(p.PKIDir, CA), crt, modeCert, created)
}

// ensureKey returns the existing key, or a new one that is already on disk.
func ensureKey(have crypto.Signer, file string, created *[]string) (crypto.Signer, error) {
	if have != nil {
		return have, nil
	}
	key, b, err := newKey()
	if err != nil {
		return nil, err
	}
	return key, put(file, b, modeKey, created)
}

// put writes a new file durably. It never replaces one.
func put(file string, b []byte, mode fs.FileMode, created *[]string) error {
	if _, err := os.Lstat(file); err == nil {
		return fmt.Errorf("%s was created by somebody else meanwhile; run this again", file)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := durable.WriteFile(file, b, mode); err != nil {
		return err
	}
	*created = append(*created, file)
	return nil
}

// lockWait is far longer than the agent needs to write all certificates.
const lockWait = 3 * time.Second

// awaitLock is lockDirs for a running node, whose agent may be writing at this moment.
func awaitLock(dir string) (unlock func(), err error) {
	for end := time.Now().Add(lockWait); ; time.Sleep(10 * time.Millisecond) {
		if unlock, err = lockDirs(dir); !errors.Is(err, syscall.EWOULDBLOCK) || time.Now().After(end) {
			return unlock, err
		}
	}
}

// lockDirs locks every directory until unlock, or fails at once. Two writers could combine the key
// of one with the certificate of the other. It locks a directory once, even if it is named twice.
func lockDirs(dirs ...string) (unlock func(), err error) {
	var held []*os.File
	unlock = func() {
		for _, d := range held {
			_ = d.Close()
		}
	}
	var seen []os.FileInfo
	for _, dir := range dirs {
		d, err := os.Open(dir)
		if err != nil {
			unlock()
			return nil, err
		}
		held = append(held, d)
		st, err := d.Stat()
		if err != nil {
			unlock()
			return nil, err
		}
		if slices.ContainsFunc(seen, func(s os.FileInfo) bool { return os.SameFile(s, st) }) {
			continue
		}
		seen = append(seen, st)
		if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
			unlock()
			return nil, fmt.Errorf("lock %s (another process writes certificates or state there; try again when it "+
				"has ended): %w", dir, err)
		}
	}
	return unlock, nil
}
