// Command operator drives the agents from an EtcdCluster object, inside a
// cluster or outside of it (--kubeconfig). Nothing that a cluster needs depends
// on it: seed, pivot and everything after work through bootstrap as well.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/etcd-selfhost/etcd-selfhost/internal/direct"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/operator"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

const help = `operator keeps the etcd of this Kubernetes cluster as an EtcdCluster object asks.

It adds, removes, replaces and upgrades etcd members, one step at a time, as
'bootstrap pivot' does. It asks the agent of each node, at the node's
InternalIP. Several operators and commands may run at the same time: the agents
let only one of them make changes. If the operator stops, etcd goes on.

'bootstrap pivot --install-operator' installs it in the cluster.

Usage:
  operator [flags]   run until SIGTERM
  operator version   print the version
  operator help      print this help

Flags:
`

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

type options struct {
	operator.Config
	kubeconfig, level, format string
}

func (o *options) flags(out io.Writer) *pflag.FlagSet {
	f := pflag.NewFlagSet("operator", pflag.ContinueOnError)
	f.SetOutput(out)
	f.Usage = func() {}
	f.StringVar(&o.kubeconfig, "kubeconfig", "",
		"reach the Kubernetes API with `FILE` (default: as the pod's ServiceAccount)")
	f.StringVar(&o.Namespace, "namespace", operator.DefaultNamespace,
		"namespace of the EtcdCluster, the Lease and the Secret")
	f.StringVar(&o.Secret, "driver-secret", operator.DefaultSecret,
		"Secret that has ca.crt, tls.crt and tls.key of a driver")
	f.StringVar(&o.CertDir, "driver-cert-dir", "",
		"`DIR` that has ca.crt, driver.crt and driver.key, instead of the Secret")
	f.IntVar(&o.AgentPort, "agent-port", wire.DefaultPorts.Agent, "port of the agents")
	f.BoolVar(&o.LeaderElect, "leader-elect", true,
		"work only while holding the Lease, so that one operator works at a time")
	f.StringVar(&o.MetricsAddress, "metrics-address", ":2383",
		"address on which metrics are served over HTTP; 0 serves none")
	f.StringVar(&o.HealthAddress, "health-address", "127.0.0.1:2384",
		"address on which /healthz and /readyz are served; 0 serves none")
	f.DurationVar(&o.LookEvery, "look-every", operator.DefaultLookEvery,
		"how often the cluster is observed when there is nothing to do")
	f.StringVar(&o.level, "log-level", "info", "show log lines of this level and above: debug, info, warn or error")
	f.StringVar(&o.format, "log-format", "text", "write log lines as text or json")
	return f
}

// run returns the exit code: 0 done, 1 failed, 2 not understood.
func run(args []string, stdout, stderr io.Writer) int {
	var o options
	f := o.flags(stderr)
	if len(args) == 1 {
		switch args[0] {
		case "version", "--version":
			fmt.Fprintf(stdout, "etcd-selfhost %s\n", version.Version)
			return 0
		case "help", "--help", "-h":
			fmt.Fprint(stdout, help, f.FlagUsages())
			return 0
		}
	}
	err := f.Parse(args)
	if err == nil && f.NArg() > 0 {
		err = fmt.Errorf("takes no arguments, but got %q", f.Arg(0))
	}
	if err == nil {
		err = o.logger(stderr)
	}
	if err != nil {
		fmt.Fprintf(stderr, "operator: %v; see `operator help`\n", err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := o.work(ctx); err != nil {
		o.Logger.Error("operator ends", "error", err)
		return 1
	}
	return 0
}

// logger also takes what the libraries log: they know only one logger each.
func (o *options) logger(out io.Writer) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(o.level)); err != nil {
		return fmt.Errorf("--log-level: %w", err)
	}
	opts := &slog.HandlerOptions{Level: level}
	out = text.Writer{To: out}
	var h slog.Handler
	switch o.format {
	case "text":
		h = slog.NewTextHandler(out, opts)
	case "json":
		h = slog.NewJSONHandler(out, opts)
	default:
		return fmt.Errorf("--log-format %q: expected text or json", o.format)
	}
	o.Logger = slog.New(h)
	ctrl.SetLogger(logr.FromSlogHandler(h))
	klog.SetLogger(logr.FromSlogHandler(h))
	return nil
}

func (o *options) work(ctx context.Context) error {
	conf, err := o.rest()
	if err != nil {
		return fmt.Errorf("how to reach the API: %w", err)
	}
	host, err := os.Hostname()
	if err != nil {
		host = "unnamed-host"
	}
	o.REST, o.Name = conf, fmt.Sprintf("%s-%d-%d", host, os.Getpid(), time.Now().Unix())
	o.Logger.Info("operator starts", "version", version.Version, "name", o.Name, "api", conf.Host)
	return operator.Run(ctx, o.Config)
}

func (o *options) rest() (*rest.Config, error) {
	var conf *rest.Config
	var err error
	if o.kubeconfig != "" {
		conf, err = clientcmd.BuildConfigFromFlags("", o.kubeconfig)
	} else if conf, err = rest.InClusterConfig(); errors.Is(err, rest.ErrNotInCluster) {
		err = errors.New("not in a pod, and no --kubeconfig")
	}
	if err != nil {
		return nil, err
	}
	conf.Proxy = direct.Unless(conf.Proxy)
	conf.QPS, conf.Burst = 20, 40
	conf.UserAgent = "etcd-selfhost-operator/" + version.Version
	return conf, nil
}
