package operator

import (
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/refusals"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// steps counts what this process had done, by the planner's names. Who watches one
// watches MoveLeader: each change of leadership renews every lease (field case P5).
var steps = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "etcd_selfhost_steps_total",
	Help: "Steps of the operator's drivers, by name and outcome (ok, failed)."},
	[]string{"etcdcluster", "step", "outcome"})

var (
	working  = newGauge("etcd_selfhost_operator_works")
	hindered = newGauge("etcd_selfhost_operator_hindered", "reason", "webhook")
)

func newGauge(name string, labels ...string) *prometheus.GaugeVec {
	return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: refusals.Help(name)}, labels)
}

func init() { metrics.Registry.MustRegister(steps, working, hindered) }

func gauge(works bool, h *wire.Hindrance) {
	working.WithLabelValues().Set(map[bool]float64{true: 1}[works])
	if hindered.Reset(); h != nil {
		hindered.WithLabelValues(h.Reason, webhookIn(h.Text)).Set(1)
	}
}

func count(name types.NamespacedName, ev driver.Event) {
	switch {
	case ev.Kind == driver.EventDone && ev.Took > 0: // Done itself is no deed
		steps.WithLabelValues(name.String(), string(ev.Step.Kind), "ok").Inc()
	case ev.Kind == driver.EventFailed:
		steps.WithLabelValues(name.String(), string(ev.Step.Kind), "failed").Inc()
	}
}
