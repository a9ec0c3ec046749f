package install

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// errPatience: nothing came of a wait.
var errPatience = errors.New("the wait is over")

func refusal(name, node, found, want string) *wire.Refusal {
	return &wire.Refusal{Name: name, Node: node, Found: found, Want: want}
}

func join(s []string) string { return strings.Join(s, "; ") }

func (i *Installer) of(o *unstructured.Unstructured) dynamic.ResourceInterface {
	r := i.api.Resource(resource(o))
	if ns := o.GetNamespace(); ns != "" {
		return r.Namespace(ns)
	}
	return r
}

func (i *Installer) get(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	return i.of(o).Get(ctx, o.GetName(), metav1.GetOptions{})
}

// apply one object, and say what became of it.
func (i *Installer) apply(ctx context.Context, o *unstructured.Unstructured) error {
	return i.until(ctx, title(o), func(ctx context.Context) (bool, string, error) {
		before, err := i.get(ctx, o)
		if err != nil && !apierrors.IsNotFound(err) {
			return false, "", err
		}
		after, err := i.send(ctx, o, false)
		if err == nil && before == nil && o.GetKind() == "EtcdCluster" {
			// A creation drops the default status and the next write stores it, which a later run would call a change.
			after, err = i.send(ctx, o, false)
		}
		if apierrors.IsNotFound(err) {
			return false, "not served yet", nil // its definition was just made
		}
		if err != nil {
			return false, "", i.said(o, err)
		}
		what := "changed"
		switch {
		case before == nil:
			what = "created"
		case before.GetResourceVersion() == after.GetResourceVersion():
			what = "as it was"
		}
		i.cfg.Tell(title(o) + ": " + what)
		return true, "", nil
	})
}

func (i *Installer) send(ctx context.Context, o *unstructured.Unstructured, dry bool) (*unstructured.Unstructured,
	error) {
	opts := metav1.ApplyOptions{FieldManager: FieldManager, Force: i.cfg.Force}
	if dry {
		opts.DryRun = []string{metav1.DryRunAll}
	}
	return i.of(o).Apply(ctx, o.GetName(), o, opts)
}

// said makes a refusal of what the API refuses for good.
func (i *Installer) said(o *unstructured.Unstructured, err error) error {
	var st apierrors.APIStatus
	switch {
	case apierrors.IsConflict(err) && errors.As(err, &st) && st.Status().Details != nil &&
		len(st.Status().Details.Causes) > 0:
		var rows []string
		for _, c := range st.Status().Details.Causes {
			rows = append(rows, c.Field+" "+c.Message)
		}
		return refusal("FieldConflict", "", title(o)+": "+join(rows),
			"nobody else's values in these fields; leave them to their owner and this out, or take them over with "+
				"--force-conflicts")
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsUnauthorized(err):
		return refusal("APIRefuses", "", title(o)+": "+err.Error(),
			"a kubeconfig that may apply definitions, roles, a Deployment, a Secret and an EtcdCluster in "+Namespace)
	}
	return err
}

// transient errors are those that pass by themselves: the API is away for a
// moment whenever leadership moves, and for longer while its etcd does.
func transient(err error) bool {
	var status apierrors.APIStatus
	var authority x509.UnknownAuthorityError
	var host x509.HostnameError
	var invalid x509.CertificateInvalidError
	var refused *wire.Refusal
	switch {
	case errors.As(err, &refused), errors.As(err, &authority), errors.As(err, &host), errors.As(err, &invalid):
		return false
	case !errors.As(err, &status):
		return true // no answer of the API at all
	}
	return apierrors.IsServerTimeout(err) || apierrors.IsTimeout(err) || apierrors.IsTooManyRequests(err) ||
		apierrors.IsInternalError(err) || apierrors.IsServiceUnavailable(err) || status.Status().Code >= 500
}

// until repeats f until it is done, for the time of Patience; it says what is
// waited for. An error that does not pass by itself ends it at once.
func (i *Installer) until(ctx context.Context, what string, f func(context.Context) (done bool, found string,
	err error)) error {
	outer := ctx
	if i.cfg.Patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, i.cfg.Patience, errPatience)
		defer cancel()
	}
	said := i.cfg.Now()
	for {
		done, found, err := f(ctx)
		switch {
		case err == nil && done:
			return nil
		case err != nil && outer.Err() == nil && ctx.Err() == nil && !transient(err):
			return fmt.Errorf("%s: %w", what, err)
		case err != nil:
			found = err.Error()
		}
		if now := i.cfg.Now(); now.Sub(said) >= tellEvery {
			said = now
			i.cfg.Tell("waiting for " + what + ": " + found)
		}
		if err := pause(ctx, askAgain); err != nil {
			return fmt.Errorf("%s: %w after %s; last found: %s", what, err, i.cfg.Patience, found)
		}
	}
}

// pause returns the cause where ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-t.C:
		return nil
	}
}
