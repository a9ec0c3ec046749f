package operator

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
)

// warnAfter is how long something about the nodes must hold before it is a Warning. Each node that joins is odd
// for a moment.
const warnAfter = 10 * time.Second

// recorder tells people, by Events on the object, what was done and what was
// refused. It never blocks a run: the events wait in a queue while the API is
// away, and equal ones become a series of one.
type recorder struct{ to events.EventRecorder }

// of a driver: each step that has changed a member. The log and the agents' journals have the others.
func (r recorder) of(c *v1alpha1.EtcdCluster, ev driver.Event) {
	if ev.Kind == driver.EventDone && ev.Took > 0 && !prepares(ev.Step.Kind) { // Done itself is no deed
		r.event(c, ev.Step.Node, corev1.EventTypeNormal, string(ev.Step.Kind), about(ev.Step)+ev.Step.Why)
	}
}

// prepares: the step changes no member.
func prepares(k pivot.Kind) bool {
	return slices.Contains([]pivot.Kind{pivot.TakeGrant, pivot.WriteSpec, pivot.ProveHashes, pivot.CheckMembership,
		pivot.RouteProxies, pivot.WriteTombstone, pivot.FinishTombstone, pivot.WithdrawTombstone}, k)
}

// about is where a step was, before its reason; the step itself is the Event's own.
func about(s pivot.Step) string {
	at := strings.TrimSpace(strings.TrimPrefix(s.String(), string(s.Kind)))
	if at == "" {
		return ""
	}
	return at + ": "
}

// deleted says of an object that is gone what that means: `kubectl delete` says
// nothing, and whoever deletes the object of a database looks for it to stop.
func (r recorder) deleted(name types.NamespacedName, uid types.UID) {
	c := &v1alpha1.EtcdCluster{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name, UID: uid}}
	r.event(c, "", corev1.EventTypeNormal, ReasonDeleted,
		"the EtcdCluster is deleted and no etcd stops: its members stay as they are, and an EtcdCluster made later "+
			"adopts them")
}

// event names the node as the related object, so that steps on two nodes are
// two events, not a series.
func (r recorder) event(c *v1alpha1.EtcdCluster, node, kind, reason, note string) {
	var related runtime.Object
	if node != "" {
		related = &corev1.Node{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Node"},
			ObjectMeta: metav1.ObjectMeta{Name: node}}
	}
	r.to.Eventf(c, related, kind, reason, reason, "%s", clip(note))
}

// told is what the Events of an object have said.
type told struct {
	refusal string
	since   map[string]time.Time // by reason, of what holds now; zero once it was told
}

// tell makes one Warning of each thing that needs a person, however long it stands.
func (o *Operator) tell(e *engine, t *turn) {
	o.tellRefusal(e, t)
	holds := map[string]string{}
	if _, is, reason, message := t.caKeySafe(); is == metav1.ConditionFalse {
		holds[reason] = message
	}
	if _, is, reason, message := t.undersized(); is == metav1.ConditionTrue {
		holds[reason] = message
	}
	if short := t.choice.short; short != nil && t.refusal == nil {
		holds[short.Name] = short.String()
	} else if _, is, reason, message := t.nodesUsable(); is == metav1.ConditionFalse {
		holds[reason] = message
	}
	now, since := o.cfg.Now(), map[string]time.Time{}
	for reason, note := range holds {
		began, known := e.told.since[reason]
		switch {
		case !known:
			began = now
		case !began.IsZero() && now.Sub(began) >= warnAfter:
			began = time.Time{}
			o.events.event(t.object, "", corev1.EventTypeWarning, reason, note)
		}
		since[reason] = began
	}
	e.told.since = since
}

func (o *Operator) tellRefusal(e *engine, t *turn) {
	name, node, note := "", "", ""
	switch {
	case t.refusal != nil:
		name, node, note = t.refusal.Name, t.refusal.Node, t.refusal.String()
	case t.blocked() && !t.working:
		r := t.dec.Refusals[0]
		name, node, note = r.Name, r.Node, allRefusals(t.dec)
	case t.stuck != "":
		name, note = ReasonRunFailed, t.stuck
	}
	if told := name + " " + node; told != e.told.refusal {
		e.told.refusal = told
		if name != "" {
			o.log.Warn("refused", "etcdcluster", e.name.String(), "reason", name, "what", note)
			o.events.event(t.object, node, corev1.EventTypeWarning, name, note)
		}
	}
}
