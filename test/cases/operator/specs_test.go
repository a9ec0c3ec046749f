//go:build cases || sweep

package operatorcases

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// specsRefused: what cannot be is refused by the API itself, in words, and what
// can be is taken and read back by the operator's types. Nothing is stored.
func specsRefused(t *testing.T, k *rig.Kube) {
	ctx := rig.Context(t, time.Minute)
	var all []string
	for _, f := range wire.ExtraFlags {
		all = append(all, "--"+f+"=1")
	}
	every, err := json.Marshal(all)
	rig.Must(t, err)
	for _, c := range []struct{ spec, want string }{ // want "": taken
		{`{}`, ""},
		{`{"size":3,"nodeSelector":{"a":"b"},"settings":{"quota":2147483648}}`, ""},
		{`{"nodeSelector":{"node-role.kubernetes.io/control-plane":"","pool":"a_1"}}`, ""},
		{`{"size":7,"version":"3.7.3","image":"registry.example:5000/etcd/etcd:v3.7.3@sha256:` + strings.Repeat("0a",
			32) + `"}`, ""},
		{`{"settings":{"extraArgs":` + string(every) + `}}`, ""},
		{`{"replacement":{"policy":"AfterSilence","silentFor":"1h30m"}}`, ""},
		{`{"recovery":{"quorumLoss":"Automatic","after":"90s"}}`, ""},

		{`{"size":0}`, "Unsupported value"},
		{`{"size":9}`, "Unsupported value"},
		{`{"nodeSelector":{}}`, "at least 1"},
		{`{"nodeSelector":{"a b":"c"}}`, "keys must be those of labels"},
		{`{"nodeSelector":{"a/b/c":"d"}}`, "keys must be those of labels"},
		{`{"nodeSelector":{"a":"b c"}}`, "values must be those of labels"},
		{`{"nodeSelector":{"a":"` + strings.Repeat("b", 64) + `"}}`, "values must be those of labels"},
		{`{"version":"3.8.0"}`, "such as 3.6.16"},
		{`{"version":"v3.7.3"}`, "such as 3.6.16"},
		{`{"version":"3.5.x"}`, "such as 3.6.16"},
		{`{"settings":{"quota":"2GB"}}`, "such as 8Gi"},
		{`{"backup":{"url":"/backup"}}`, "such as s3://bucket/prefix"},
		{`{"backup":{"encryption":{"recipients":["key"]}}}`, "begins with age1"},
		{`{"image":"no image"}`, "the name of an image, such as"},
		{`{"settings":{"heartbeatMillis":5}}`, "greater than or equal to 10"},
		{`{"settings":{"extraArgs":["log-level=debug"]}}`, "such as --log-level=debug"},
		{`{"settings":{"extraArgs":["--log-level=de bug"]}}`, "such as --log-level=debug"},
		{`{"settings":{"extraArgs":["--log-level"]}}`, "such as --log-level=debug"},
		{`{"settings":{"extraArgs":["--max-learners=1"]}}`, "only flags that tune one member"},
		{`{"settings":{"extraArgs":["--data-dir=/tmp"]}}`, "only flags that tune one member"},
		{`{"settings":{"extraArgs":["--force-new-cluster=true"]}}`, "only flags that tune one member"},
		{`{"settings":{"extraArgs":["--snapshot-count=5"]}}`, "only flags that tune one member"},
		{`{"settings":{"extraArgs":["--log-level=debug","--log-level=info"]}}`, "each flag once"},
		{`{"settings":{"extraArgs":[` + strings.Repeat(`"--log-level=debug",`, 32) + `"--metrics=basic"]}}`,
			"at most 32"},
		{`{"replacement":{"policy":"AfterSilence","silentFor":"soon"}}`, "a duration such as"},
		{`{"replacement":{"policy":"AfterSilence","silentFor":"1s"}}`, "from ten seconds"},
		{`{"recovery":{"quorumLoss":"Automatic","after":"-5m"}}`, "a duration such as"},
		{`{"recovery":{"quorumLoss":"Automatic","after":"1000h"}}`, "a duration such as"},
	} {
		u := &unstructured.Unstructured{}
		rig.Must(t, u.UnmarshalJSON([]byte(`{"apiVersion":"etcd.selfhost.dev/v1alpha1","kind":"EtcdCluster","metadata":{"name":"spec","namespace":"kube-system"},"spec":`+c.spec+`}`)))
		err := k.API.Create(ctx, u, client.DryRunAll)
		switch {
		case c.want != "":
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "^") {
				t.Errorf("%s: want a refusal with %q, got %v", c.spec, c.want, err)
			}
		case err != nil:
			t.Errorf("%s: %v", c.spec, err)
		default:
			var typed v1alpha1.EtcdCluster
			rig.Must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &typed))
		}
	}
}
