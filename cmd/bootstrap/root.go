package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os/signal"
	"strings"
	"syscall"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

//go:generate go test -count=1 -run ^TestReference$ . -args -rewrite

// app is what every verb gets: the settings, the output and the log.
type app struct {
	// stdout is raw, because screens and bars are drawn on it: text goes through out, JSON through report.JSON.
	stdout  io.Writer
	stderr  text.Writer
	environ []string
	// configFile is read if it exists and --config names no other.
	configFile string
	set        *config.Settings
	log        *slog.Logger
	// running is set when flags, environment and file were understood.
	running bool
	args    []string
	// called is the command that runs.
	called *cobra.Command
	// health is what status has found.
	health report.Health
}

func newApp(stdout, stderr io.Writer, environ []string) *app {
	return &app{stdout: stdout, stderr: text.Writer{To: stderr}, environ: environ, configFile: config.DefaultFile,
		set: config.New(), log: slog.New(slog.DiscardHandler)}
}

// signalContext ends at the first SIGINT or SIGTERM. The second one ends the process at once.
func signalContext() (context.Context, func()) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// run executes one command line and returns its exit code.
func (a *app) run(ctx context.Context, args []string) int {
	a.args = args
	if err := noSecretKey(args, a.environ); err != nil {
		return a.report(ctx, "bootstrap", &config.UsageError{Err: err})
	}
	root := a.root()
	root.SetArgs(args)
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	withCompletion(root)
	strictHelp(root)
	cmd, err := root.ExecuteContextC(ctx)
	if err != nil && !a.running {
		err = &config.UsageError{Err: err}
	}
	code := a.report(ctx, cmd.CommandPath(), err)
	a.whereToRead(cmd, err)
	return a.forMonitors(cmd, args, code)
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "bootstrap",
		Short: "Run the etcd under a Kubernetes control plane",
		Long: `bootstrap runs the etcd under a Kubernetes control plane.

On the first node, 'bootstrap init' starts a seed: an etcd with a single member,
on which Kubernetes is installed. Other nodes join with 'bootstrap join'. Then
'bootstrap pivot' moves etcd to one member on every node, while clients go on
working.

If something is wrong, run 'bootstrap status' first. If a majority of the members
is lost, run 'bootstrap recover': it shows what is left, and changes nothing
without --yes.

You can give each setting as a flag, as an environment variable or in the config
file. --node-name, for example, is ETCD_SELFHOST_NODE_NAME, and nodeName in
` + config.DefaultFile + `. A flag counts more than a variable, and a
variable more than the file. If a flag and its variable differ, that is an error.

Exit codes:

    0  done
    1  failed
    2  the command line or a setting was not understood
    3  refused; 'bootstrap explain NAME' tells more about the refusal`,
		SilenceErrors: true, SilenceUsage: true, Version: versionText(),
	}
	root.SetVersionTemplate("{{.Version}}")
	root.Flags().Bool("version", false, "print the versions of this program and of its built-in etcd")
	root.SetFlagErrorFunc(flagError)
	a.set.Bind(root.PersistentFlags(), config.Global)
	complete(root, "log-level", "debug", "info", "warn", "error")
	complete(root, "log-format", "text", "json")
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", ".FlagUsagesWrapped 100"))
	for _, g := range []struct {
		title string
		verbs []*cobra.Command
	}{
		{"Set up and change a cluster:", []*cobra.Command{a.initCmd(), a.joinCmd(), a.tokenCmd(), a.pkiCmd(),
			a.pivotCmd(), a.unpivotCmd(), a.settingsCmd(),
			a.installCmd(), a.uninstallCmd(), a.readdressCmd(), a.resetCmd()}},
		{"See what is going on:", []*cobra.Command{a.statusCmd(), a.journalCmd(), a.explainCmd(), a.supportCmd(),
			a.versionCmd(), a.demoCmd()}},
		{"Keep data, and bring it back:", []*cobra.Command{a.recoverCmd(), a.archiveCmd(), a.snapshotCmd(),
			a.atticCmd(), a.datadirCmd(), a.seedCmd()}},
		{"Run on every node, by systemd or the agent:", []*cobra.Command{a.agentCmd(), a.etcdCmd(), a.proxyCmd()}},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, v := range g.verbs {
			v.GroupID = g.title
		}
		root.AddCommand(g.verbs...)
	}
	root.AddCommand(a.childCmds()...)
	complement(root)
	return root
}

// complement completes the commands: one that does not say which arguments it takes takes none,
// and one that only groups others prints its help.
func complement(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		complement(sub)
	}
	if cmd.Args == nil {
		cmd.Args = noArgs
	}
	if !cmd.Runnable() {
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
}

// verb makes f the body of a command. The settings are loaded and the log is open when f begins.
func (a *app) verb(f func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return a.body(f, func() config.Sources { return config.Sources{Environ: a.environ, DefaultFile: a.configFile} })
}

// bareVerb is verb for processes that must start with only their command line and the node's
// state. They read no environment variables and no config file.
func (a *app) bareVerb(f func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return a.body(f, func() config.Sources { return config.Sources{} })
}

func (a *app) body(f func(context.Context, []string) error, src func() config.Sources) func(*cobra.Command,
	[]string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := a.load(cmd.Flags(), src()); err != nil {
			return err
		}
		a.running, a.called = true, cmd
		return f(cmd.Context(), args)
	}
}

func (a *app) load(flags *pflag.FlagSet, src config.Sources) error {
	unknown, err := a.set.Load(flags, src)
	if err != nil {
		return err
	}
	if err := new(slog.Level).UnmarshalText([]byte(a.set.LogLevel)); err != nil {
		return err
	}
	a.log = a.logger(a.stderr)
	for _, name := range unknown {
		a.log.Warn("no setting has this environment variable", "name", name)
	}
	return nil
}

// logger writes to w as the settings ask.
func (a *app) logger(w io.Writer) *slog.Logger {
	opts := &slog.HandlerOptions{}
	var level slog.Level
	if level.UnmarshalText([]byte(a.set.LogLevel)) == nil { // load refused any other
		opts.Level = level
	}
	if a.set.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, opts))
	}
	return slog.New(slog.NewTextHandler(w, opts))
}

func (a *app) node() thisnode.Node { return thisnode.Node{StateDir: a.set.StateDir, Log: a.log} }

// out prints for people.
func (a *app) out() report.Printer { return report.Printer{Writer: a.stdout} }

func (a *app) printf(format string, args ...any) { a.out().Printf(format, args...) }
func (a *app) sayf(format string, args ...any)   { a.out().Sayf(format, args...) }

// tellf is printf for a message that may tell a command.
func (a *app) tellf(format string, args ...any) { a.printf("%s", a.told(fmt.Sprintf(format, args...))) }
