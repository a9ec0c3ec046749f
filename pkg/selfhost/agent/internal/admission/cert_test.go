package admission

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/metric"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func TestAgentDoesNotBeginWithANewCA(t *testing.T) {
	o, now, _ := office(t)
	other, _, _ := office(t)
	dir := o.Identity.PKIDir
	first, errFirst := pki.CACert(dir)
	second, errSecond := pki.CACert(other.Identity.PKIDir)
	if err := errors.Join(errFirst, errSecond, os.WriteFile(filepath.Join(dir, "ca.crt"), []byte(first+second), 0o600),
		os.Rename(pki.KeyFile(other.Identity.PKIDir, pki.CA), pki.KeyFile(dir, pki.CA))); err != nil {
		t.Fatal(err)
	}
	*now = now.AddDate(0, 11, 0)
	_, err := o.renewDue(t.Context())
	refused(t, err, "CANotTrusted")
	_, err = o.SignDriver(t.Context(), wire.CertRequest{})
	refused(t, err, "CANotTrusted")
}

func TestDueWithoutAnyKey(t *testing.T) {
	o, now, _ := office(t)
	if err := os.Remove(pki.KeyFile(o.Identity.PKIDir, pki.CA)); err != nil {
		t.Fatal(err)
	}
	o.Renew = func(context.Context, map[string]wire.Renewal) (map[string]string, error) {
		return nil, errors.New("there is no other node")
	}
	*now = now.AddDate(0, 11, 0)
	if _, err := o.renewDue(t.Context()); err == nil || !strings.Contains(err.Error(), "`bootstrap pki requests`") {
		t.Error(err)
	}
}

func TestCAKeyMetric(t *testing.T) {
	o, _, _ := office(t)
	held := metric.Text(o.Metrics)
	errKey := os.Remove(pki.KeyFile(o.Identity.PKIDir, pki.CA))
	lost := metric.Text(o.Metrics)
	_, err := pki.WriteRequests(pki.RequestParams{Identity: o.Identity,
		Params: pki.Params{PKIDir: o.Identity.PKIDir, Node: o.Identity.Node}}, t.TempDir())
	if err := errors.Join(errKey, err); err != nil {
		t.Fatal(err)
	}
	if company := metric.Text(o.Metrics); !strings.HasSuffix(held, "ca_key_held 1\n") ||
		!strings.HasSuffix(lost, "ca_key_held 0\n") || company != "" {
		t.Errorf("with the key %q, without %q, under a company's CA %q", held, lost, company)
	}
}
