package operator

import (
	"fmt"
	"net"
	"net/http"

	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// serveHealth serves /healthz and /readyz. controller-runtime's own handler withholds the reason of a failure
// (0.25, pkg/healthz/healthz.go).
func (o *Operator) serveHealth(mgr manager.Manager) error {
	if o.cfg.HealthAddress == "" || o.cfg.HealthAddress == "0" {
		return nil
	}
	l, err := net.Listen("tcp", o.cfg.HealthAddress)
	if err != nil {
		return fmt.Errorf("listen for health probes: %w", err)
	}
	mux := http.NewServeMux()
	for _, path := range []string{"/healthz", "/healthz/ping"} { // a restart mends nothing that can be wrong here
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") })
	}
	mux.HandleFunc("/readyz", o.readyz)
	mux.HandleFunc("/readyz/api", o.readyz)
	return mgr.Add(&manager.Server{Name: "health probe", Listener: l,
		Server: &http.Server{Handler: mux, ReadHeaderTimeout: apiTimeout}})
}

func (o *Operator) readyz(w http.ResponseWriter, _ *http.Request) {
	switch h := o.hindrances.worst(); {
	case h != nil && h.Reason == ReasonOtherRelease: // a rollout ends the old operator only when the new one is ready
		fmt.Fprintf(w, "ok\n%s: %s\n", h.Reason, h.Text)
	case h != nil:
		http.Error(w, h.Reason+": "+h.Text, http.StatusInternalServerError)
	case !o.readAPI.Load() && !o.yields():
		http.Error(w, "the API has not answered yet", http.StatusInternalServerError)
	default:
		fmt.Fprint(w, "ok")
	}
}
