//go:build cases || sweep

package operatorcases

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/operator"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

func TestAPIIsThePatient(t *testing.T) {
	t.Parallel()
	ctx := rig.Context(t, 20*time.Minute)
	d := pacedDay(t, rig.Up(t, 3), 3, 1, quietPace)
	d.play(ctx, []scene{
		{"a webhook's service is dead", deadWebhook},
		{"a webhook hangs", hangingWebhook},
		{"an older operator holds the Lease", olderOperator},
	})
	d.end(ctx, 20)
	readOnly(ctx, d)
}

func TestOperatorShutOut(t *testing.T) {
	t.Parallel()
	ctx := rig.Context(t, 20*time.Minute)
	pacedDay(t, rig.Up(t, 1), 1, 1, quietPace).play(ctx, []scene{
		{"the operator has lost its rights", rightsLost},
		{"its certificate has expired", certificateExpired},
		{"a webhook keeps a new certificate out of the Secret", secretRefused},
		{"the API's certificate has expired", apiCertificateExpired},
	})
}

func get(url string) string {
	resp, err := http.Get("http://" + url)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

// hindered waits until /readyz, the metric and `bootstrap status` name a cause.
func (d *day) hindered(code, reason, webhook, cause string) {
	d.t.Helper()
	d.Eventually(slow, "/readyz to name "+cause, func() (bool, string) {
		said := get(d.op.Health + "/readyz")
		return strings.HasPrefix(said, code) && strings.Contains(said, reason) && strings.Contains(said, cause), said
	})
	series := fmt.Sprintf("etcd_selfhost_operator_hindered{reason=%q,webhook=%q} 1", reason, webhook)
	d.Eventually(slow, series, func() (bool, string) {
		return strings.Contains(get(d.op.Metrics+"/metrics"), series), "it is not there"
	})
	d.Eventually(slow, "status to name "+cause, func() (bool, string) {
		said := strings.Join(strings.Fields(d.Run("status", "--state-dir", d.Nodes[0].StateDir()).String()), " ")
		return strings.Contains(said, reason) && strings.Contains(said, cause), said
	})
}

func (d *day) unhindered() {
	d.t.Helper()
	d.Eventually(slow, "the operator to be ready", func() (bool, string) {
		said := get(d.op.Health + "/readyz")
		return said == "200 ok", said
	})
}

// webhook fails closed for resources, and has its service at an address of the lab.
func (d *day) webhook(name, resources string) (remove func()) {
	d.create(fmt.Sprintf(`{"apiVersion":"admissionregistration.k8s.io/v1","kind":"ValidatingWebhookConfiguration",
		"metadata":{"name":"policy"},"webhooks":[{"name":%q,"sideEffects":"None","admissionReviewVersions":["v1"],
		"failurePolicy":"Fail","timeoutSeconds":7,"clientConfig":{"url":"https://%s:9443"},
		"rules":[{"apiGroups":["*"],"apiVersions":["*"],"operations":["*"],"resources":[%s]}]}]}`,
		name, d.nowhere(), resources))
	return func() {
		d.kubectl("delete", "validatingwebhookconfiguration", "policy")
		d.unhindered()
	}
}

// Neither of two operators gets the Lease or writes a status, and the cluster grows.
func deadWebhook(ctx context.Context, d *day) {
	second := d.k.StartOperator(2, d.kubeconfig)
	remove := d.webhook("dead.example.org", `"leases","events","secrets","etcdclusters/status"`)
	d.hindered("500", operator.ReasonWritesRefused, "dead.example.org", "dead.example.org")
	d.Eventually(slow, "both to be without the Lease", func() (bool, string) {
		return d.op.Said("lease lost") && second.Said("works without its Lease"), "see their logs"
	})
	d.k.Patch("etcd", `{"spec":{"size":3}}`)
	d.Eventually(slow, "three voters", func() (bool, string) { return voters(ctx, d.Lab) == 3, "fewer" })
	second.Stop(d.t)
	remove()
	d.condition(v1alpha1.ConditionReady, "True")
}

func hangingWebhook(_ context.Context, d *day) {
	l, err := net.Listen("tcp", d.nowhere()+":9443")
	rig.Must(d.t, err)
	defer l.Close()
	remove := d.webhook("slow.example.org", `"leases"`)
	d.hindered("500", operator.ReasonWritesRefused, "slow.example.org", "slow.example.org")
	d.condition(v1alpha1.ConditionDegraded, "True", "slow.example.org")
	remove()
}

func (d *day) installAgain() {
	must(d.t, d.Lab, 0, []string{"pivot", "--install-operator", "--state-dir", d.Nodes[0].StateDir(),
		"--kubeconfig", d.k.Admin, "--operator-image", "etcd-selfhost:dev", "--operator-wait", "0"})
	d.unhindered()
	d.condition(v1alpha1.ConditionReady, "True")
}

func rightsLost(_ context.Context, d *day) {
	d.kubectl("-n", "kube-system", "delete", "rolebinding", "etcd-selfhost-operator")
	d.hindered("500", operator.ReasonReadsRefused, "", "forbidden")
	d.installAgain()
}

// ending is the certificate dir/name.crt, signed anew with another end and common name.
func (d *day) ending(dir, name, commonName string, end time.Time) []byte {
	load := func(name string) tls.Certificate {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
		rig.Must(d.t, err)
		return pair
	}
	ca, c := load("ca"), load(name).Leaf
	c.RawSubject, c.Subject.CommonName, c.NotAfter = nil, commonName, end
	der, err := x509.CreateCertificate(rand.Reader, c, ca.Leaf, c.PublicKey, ca.PrivateKey)
	rig.Must(d.t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// certificateUntil puts an operator's certificate with this end into the Secret. No operator may run.
func (d *day) certificateUntil(end time.Time) {
	dir := d.Nodes[0].PKIDir()
	d.k.Identity(dir)
	d.kubectl("-n", "kube-system", "patch", "secret", operator.DefaultSecret, "-p", `{"data":{"tls.crt":"`+
		base64.StdEncoding.EncodeToString(d.ending(dir, "driver", wire.OperatorName, end))+`"}}`)
}

// An operator that starts meanwhile waits, and takes over afterwards.
func apiCertificateExpired(ctx context.Context, d *day) {
	serveUntil := func(end time.Time) {
		d.k.Kill()
		rig.Must(d.t, os.WriteFile(filepath.Join(d.k.Dir, "server.crt"), d.ending(d.k.Dir, "server", "api", end), 0o600))
		rig.Must(d.t, d.k.Start())
	}
	serveUntil(time.Now().Add(-time.Minute))
	late := d.k.StartOperator(5, d.kubeconfig)
	d.hindered("500", operator.ReasonReadsRefused, "", "certificate has expired")
	d.op.Stop(d.t)
	d.op = late
	serveUntil(time.Now().Add(time.Hour))
	rig.Must(d.t, d.k.AwaitReady(ctx))
	d.keeps(ctx, d.seen(ctx))
}

// The cluster was switched off for a weekend.
func certificateExpired(_ context.Context, d *day) {
	d.op.Stop(d.t)
	d.certificateUntil(time.Now().Add(-time.Second))
	d.op = d.k.StartOperator(3, d.kubeconfig)
	d.hindered("500", operator.ReasonNoCertificate, "", "certificate expired at")
	d.condition(v1alpha1.ConditionQuorumHealthy, "Unknown")
	d.installAgain()
}

func secretRefused(ctx context.Context, d *day) {
	d.op.Stop(d.t)
	end := time.Now().Add(30 * time.Second)
	d.certificateUntil(end)
	remove := d.webhook("dead.example.org", `"secrets"`)
	d.Eventually(slow, "the webhook to count", func() (bool, string) {
		out, _ := d.k.Kubectl("", "create", "secret", "generic", "try", "--dry-run=server")
		return strings.Contains(out, "dead.example.org"), out
	})
	d.op = d.k.StartOperator(4, d.kubeconfig)
	d.hindered("500", operator.ReasonWritesRefused, "dead.example.org", "only in its memory")
	time.Sleep(time.Until(end)) // the life of the one in the Secret
	d.keeps(ctx, d.seen(ctx))
	remove()
}

// The Lease is renewed as the first release does it, under a name without a release.
func olderOperator(ctx context.Context, d *day) {
	holding, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system",
			Name: operator.DefaultLease}}
		for ; holding.Err() == nil; time.Sleep(time.Second) {
			_ = d.k.API.Patch(holding, lease, client.RawPatch(types.MergePatchType, fmt.Appendf(nil,
				`{"spec":{"holderIdentity":"cp-2-1-17","leaseDurationSeconds":8,"renewTime":%q}}`,
				time.Now().UTC().Format(metav1.RFC3339Micro))))
		}
	}()
	d.hindered("200", operator.ReasonOtherRelease, "", "cp-2-1-17")
	stop()
	d.keeps(ctx, d.seen(ctx))
	d.unhindered()
}

// etcd is full, so the API takes no write.
func readOnly(ctx context.Context, d *day) {
	_, err := pb.NewMaintenanceClient(d.Client(0).ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE, MemberID: uint64(d.seen(ctx)["cp-1"])})
	rig.Must(d.t, err)
	d.hindered("500", operator.ReasonWritesRefused, "", "database space exceeded")
	was := d.seen(ctx)["cp-3"]
	d.LoseDirectory(d.Nodes[2])
	d.Eventually(slow, "a wiped member to be replaced", func() (bool, string) {
		now := d.ids(ctx)
		return now["cp-3"] != was && now["cp-3"] != 0 && voters(ctx, d.Lab) == 3, fmt.Sprint(now)
	})
}
