package agentclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// CertDriver has a driver certificate signed. Request and certificate are PEM. If the agent refuses
// NoCAKey, ask another.
func (c *Client) CertDriver(ctx context.Context, addr string, csr []byte) (cert []byte, err error) {
	out, err := Call(ctx, c, addr, wire.RPCCertDriver, wire.CertRequest{CSR: string(csr)})
	return []byte(out.Cert), err
}

// RenewCerts has this node's own certificates signed again, by the first of nodes that can. The
// error says why each of them could not.
func (c *Client) RenewCerts(ctx context.Context, nodes []wire.NodeRef,
	certs map[string]wire.Renewal) (map[string]string, error) {
	err := errors.New("this node knows no other node that could sign")
	for i, n := range nodes {
		out, e := Call(ctx, c, n.Address, wire.RPCCertRenew, wire.RenewRequest{Certs: certs})
		if e == nil {
			return out.Certs, nil
		}
		if i == 0 {
			err = nil
		}
		err = errors.Join(err, fmt.Errorf("%s: %w", n.Name, e))
	}
	return nil, err
}

// GiveCAKey gives the CA's key to the first of nodes that takes it, and returns its name. The client
// needs an agent's certificate.
func (c *Client) GiveCAKey(ctx context.Context, nodes []wire.NodeRef, in wire.CAKeyRequest) (string, error) {
	if len(nodes) == 0 {
		return "", errors.New("no node can take the CA's key")
	}
	var errs []error
	for _, n := range nodes {
		_, err := Call(ctx, c, n.Address, wire.RPCCAKey, in)
		if err == nil {
			return n.Name, nil
		}
		errs = append(errs, fmt.Errorf("%s has not taken the CA's key: %w", n.Name, err))
	}
	return "", errors.Join(errs...)
}
