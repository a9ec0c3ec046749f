package pki

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

const declinedText = "This node joined without the CA's key, and gets it only if a person names the node.\n"

func declinedFile(pkiDir string) string { return filepath.Join(pkiDir, "no-ca-key") }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// KeyState says what the node has of the CA's key.
func KeyState(id wire.Identity) wire.CAKeyState {
	ca, err := readCA(id.PKIDir)
	switch {
	case err != nil || ca.have == keyOnly:
		return ""
	case ca.have == both && len(ca.certs) > 1 && CAInUse(id.PKIDir) != nil:
		return wire.CAKeyNew
	case ca.have == both:
		return wire.CAKeyHeld
	case exists(declinedFile(id.PKIDir)):
		return wire.CAKeyDeclined
	case signedElsewhere(id):
		return wire.CAKeyExternal
	}
	return wire.CAKeyAbsent
}

// signedElsewhere tells a company's CA from the cluster's own: the node has written requests, or the
// CA does not have the name that this program and kubeadm give it.
func signedElsewhere(id wire.Identity) bool {
	own := presentCerts(id.PKIDir, Agent)
	return exists(id.State(FileRequests)) || own != nil && own[0].Issuer.String() != "CN="+caName
}

// TakeCAKey stores the key of a CA in the node's ca.crt. It never replaces a key.
func TakeCAKey(id wire.Identity, in wire.CAKeyRequest) error {
	key, err := parseKey([]byte(in.Key))
	if err != nil {
		return wire.BadRequest{Err: err}
	}
	unlock, err := awaitLock(id.PKIDir)
	if err != nil {
		return err
	}
	defer unlock()
	ca, err := readCA(id.PKIDir)
	switch {
	case err != nil:
		return err
	case (pair{certs: ca.certs, key: key}).matching() == nil:
		return fmt.Errorf("the key belongs to no CA in %s", CertFile(id.PKIDir, CA))
	case ca.key != nil && samePublic(key.Public(), ca.key):
		return nil
	case ca.key != nil:
		return fmt.Errorf("%s is the key of another CA; move it away first", KeyFile(id.PKIDir, CA))
	case !in.Named && exists(declinedFile(id.PKIDir)):
		return errors.New("this node joined with a token that withheld the CA's key")
	}
	return writeCAKey(id, []byte(in.Key))
}

// writeCAKey notes the file as made here, so that a reset takes it out of the way of the next cluster.
func writeCAKey(id wire.Identity, key []byte) error {
	file := KeyFile(id.PKIDir, CA)
	if err := NoteMade(id.StateDir, []string{file}); err != nil {
		return err
	}
	return durable.WriteFile(file, key, modeKey)
}
