package look

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/backup"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Server serves the data of a moment on this machine.
type Server struct {
	report.Printer
	StateDir, ManifestDir string
	// Apiserver is the program of a second apiserver, byPod, or empty for none.
	Apiserver string
	APIPort   int
}

// lookTLS asks for a client certificate, as a member does: Secrets lie in there, and a
// loopback port is every local user's.
func lookTLS(pkiDir string) (*tls.Config, error) {
	cert, err := tls.LoadX509KeyPair(pki.CertFile(pkiDir, pki.Server), pki.KeyFile(pkiDir, pki.Server))
	if err != nil {
		return nil, fmt.Errorf("the certificate to serve with: %w", err)
	}
	ca, err := os.ReadFile(pki.CertFile(pkiDir, pki.CA))
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	return &tls.Config{Certificates: []tls.Certificate{cert}, ClientCAs: pool,
		ClientAuth: tls.RequireAndVerifyClientCert, NextProtos: []string{"h2", "http/1.1"},
		MinVersion: tls.VersionTLS12}, nil
}

// passOn gives what comes by TLS to a unix socket, until the listener is closed.
func passOn(listen net.Listener, conf *tls.Config, socket string) {
	for {
		c, err := listen.Accept()
		if err != nil {
			return
		}
		go func() {
			from := tls.Server(c, conf)
			defer from.Close()
			brief, cancel := context.WithTimeout(context.Background(), limits.HandshakeTime.Time())
			defer cancel()
			if from.HandshakeContext(brief) != nil {
				return
			}
			to, err := net.Dial("unix", socket)
			if err != nil {
				return
			}
			defer to.Close()
			go func() { _, _ = io.Copy(to, from); to.Close() }()
			_, _ = io.Copy(from, to)
		}()
	}
}

// FindApiserver is this node's apiserver, whose flags the second one takes over.
func (l Server) FindApiserver() (*backup.Apiserver, error) {
	id, err := agent.ReadIdentity(l.StateDir)
	if err != nil {
		return nil, fmt.Errorf("--apiserver takes its flags from this node's own one: %w", err)
	}
	api, err := backup.FindApiserver(id, l.ManifestDir)
	if err == nil && l.Apiserver == ByPod {
		_, err = api.LookManifest(nil)
	}
	if err != nil {
		return nil, fmt.Errorf("--apiserver: %w", err)
	}
	return api, nil
}

// runApiserver has a second apiserver serve the etcd at url, until Ctrl-C.
func (l Server) runApiserver(ctx context.Context, url, dir string) error {
	api, err := l.FindApiserver()
	if err != nil {
		return err
	}
	id, err := agent.ReadIdentity(l.StateDir)
	if err != nil {
		return err
	}
	flags := api.LookFlags(url, l.APIPort, id.Node.Address)
	ended := make(chan error, 1)
	if l.Apiserver == ByPod {
		manifest, err := api.LookManifest(flags)
		if err != nil {
			return err
		}
		path := filepath.Join(l.ManifestDir, backup.LookPod+".yaml")
		if err := durable.WriteFile(path, manifest, 0o600); err != nil {
			return err
		}
		defer os.Remove(path)
		l.Printf("kubelet starts a second apiserver from %s\n", path)
	} else {
		log, err := os.Create(filepath.Join(dir, "apiserver.log"))
		if err != nil {
			return err
		}
		defer log.Close()
		cmd := exec.Command(l.Apiserver, flags...)
		cmd.Dir = api.Dir
		cmd.Stdout, cmd.Stderr = log, log
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			return fmt.Errorf("start a second apiserver: %w", err)
		}
		stopped := make(chan struct{})
		go func() {
			err := cmd.Wait()
			said, _ := os.ReadFile(log.Name())
			ended <- fmt.Errorf("the second apiserver ended: %w\n%s", err, said[max(0, len(said)-1500):])
			close(stopped)
		}()
		defer func() { _ = cmd.Process.Kill(); <-stopped }()
	}
	return l.await(ctx, ended)
}

// await says how to ask it when it is ready, and returns at Ctrl-C.
func (l Server) await(ctx context.Context, ended <-chan error) error {
	at := fmt.Sprintf("https://127.0.0.1:%d", l.APIPort)
	// Only whether it is ready is asked for: nothing is sent that needs its name.
	ask := http.Client{Timeout: 2 * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	ready := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-ended:
			if ctx.Err() != nil {
				return nil
			}
			return err
		case <-tick.C:
		}
		if ready {
			continue
		}
		r, err := ask.Get(at + "/readyz")
		if err != nil {
			continue
		}
		r.Body.Close()
		if ready = r.StatusCode == http.StatusOK; ready {
			l.Printf("a kube-apiserver serves it too:\n  kubectl --server %s --tls-server-name kubernetes get "+
				"namespaces\n", at)
		}
	}
}

// pki are the certificates of the etcd that is looked at: this node's, or some for the
// occasion.
func (l Server) pki(dir string) (string, error) {
	id, err := agent.ReadIdentity(l.StateDir)
	if err == nil {
		return id.PKIDir, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	made := filepath.Join(dir, "pki", "etcd")
	_, _, err = pki.EnsureNode(pki.Params{PKIDir: made, Node: wire.NodeRef{Name: "look", Address: "127.0.0.1"}})
	return made, err
}

// errLooked ends a restore whose result is not kept.
var errLooked = errors.New("looked at")

// Restore restores the data in dir, and serves it at listen until ctx ends. The etcd that replays
// the log also serves the data: it gets no further members, and is not kept.
func (l Server) Restore(ctx context.Context, o restore.Options, listen net.Listener, dir string) error {
	var serving error
	b := &o.Build
	b.Out, b.AcceptCorrupt, b.Trial, b.QuotaBytes = filepath.Join(dir, "seed"), true, true, 1<<40
	b.Replayed = func(ctx context.Context, socket string) error {
		serving = l.serve(ctx, listen, socket, dir)
		return errLooked
	}
	_, err := restore.Restore(ctx, o)
	if !errors.Is(err, errLooked) || serving != nil {
		return cmp.Or(serving, err)
	}
	l.Printf("removed again\n")
	return nil
}

// serve serves until Ctrl-C. nil: somebody has looked.
func (l Server) serve(ctx context.Context, listen net.Listener, socket, dir string) error {
	pkiDir, err := l.pki(dir)
	if err != nil {
		return err
	}
	conf, err := lookTLS(pkiDir)
	if err != nil {
		return err
	}
	go passOn(listen, conf, socket)
	url := "https://" + listen.Addr().String()
	l.Printf("\nThe data is served until Ctrl-C, and removed then. To read it:\n  etcdctl --endpoints %s --cacert "+
		"%s --cert %s --key %s get /registry/ --prefix --keys-only\n",
		text.Word(url), text.Word(pki.CertFile(pkiDir, pki.CA)),
		text.Word(pki.CertFile(pkiDir, pki.APIServerEtcdClient)),
		text.Word(pki.KeyFile(pkiDir, pki.APIServerEtcdClient)))
	if l.Apiserver != "" {
		return l.runApiserver(ctx, url, dir)
	}
	<-ctx.Done()
	return nil
}

// ByPod has kubelet run the second apiserver.
const ByPod = "pod"
