package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Exit codes.
const (
	exitDone    = 0
	exitFailed  = 1
	exitUsage   = 2
	exitRefused = 3
)

// goOn is an error after an interrupt; its text says how to go on.
type goOn struct {
	text string
	err  error
}

func (e *goOn) Error() string { return e.text }
func (e *goOn) Unwrap() error { return e.err }

// halfDone is an error of a command that goes on where it ended when it is run again.
func halfDone(err error) error {
	return &goOn{err.Error() + "\nWhat was done stays. Run the same command again to go on.", err}
}

func exitCode(err error) int {
	var usage *config.UsageError
	var setting *config.Error
	switch {
	case err == nil:
		return exitDone
	case errors.As(err, &usage), errors.As(err, &setting):
		return exitUsage
	case refused(err):
		return exitRefused
	}
	return exitFailed
}

func refused(err error) bool {
	var r *wire.Refusal
	var d *driver.RefusedError
	return errors.As(err, &r) || errors.As(err, &d)
}

// report prints how the command ended, and returns its exit code.
func (a *app) report(ctx context.Context, cmd string, err error) int {
	code := exitCode(err)
	if code == exitDone {
		return code
	}
	said := a.told(withoutPasswords(text.Error(err), a.args))
	var stopped *goOn
	switch {
	case code == exitRefused:
		said = "refused: " + strings.ReplaceAll(said, "\n", "\n  ")
	case code == exitFailed && ctx.Err() != nil && errors.Is(err, context.Canceled) && !errors.As(err, &stopped):
		said = "interrupted"
	}
	fmt.Fprintf(a.stderr, "%s: %s\n", cmd, strings.TrimRight(said, "\n"))
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		fmt.Fprintf(a.stderr, "you are not root here: run it as root, or name files and directories of your own "+
			"(--state-dir, --data-dir, --pki-dir, --identity)\n")
	}
	if code == exitUsage {
		fmt.Fprintf(a.stderr, "run `%s --help` for its flags\n", cmd)
	}
	return code
}

// noArgs refuses arguments, and suggests the verb that was likely meant.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var verbs []string
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			verbs = append(verbs, sub.Name())
		}
	}
	switch likely := closest(args[0], verbs); {
	case len(verbs) == 0:
		return fmt.Errorf("takes no arguments, but got %q", args[0])
	case likely != "":
		return fmt.Errorf("unknown verb %q; did you mean %q?", args[0], likely)
	default:
		return fmt.Errorf("unknown verb %q; there are %s", args[0], strings.Join(verbs, ", "))
	}
}

// strictHelp makes `help` refuse a verb that does not exist. cobra's prints the help of its parent.
func strictHelp(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	help.Args = func(_ *cobra.Command, args []string) error {
		cmd, rest, err := root.Find(args)
		if err != nil || !cmd.HasSubCommands() {
			return err
		}
		return noArgs(cmd, rest)
	}
}

// wordOf requires exactly one argument; what describes it in the error.
func wordOf(what string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch len(args) {
		case 0:
			return fmt.Errorf("needs one argument: %s", what)
		case 1:
			return nil
		}
		return fmt.Errorf("takes one argument, %s, but also got %q", what, args[1])
	}
}

// flagError says in plain words what is wrong with a flag.
func flagError(cmd *cobra.Command, err error) error {
	// After a mistyped verb its flags are unknown too, but they are not the mistake.
	if words := cmd.Flags().Args(); cmd.HasSubCommands() && len(words) > 0 {
		if err := cmd.ValidateArgs(words); err != nil {
			return err
		}
	}
	var unknown *pflag.NotExistError
	var value *pflag.InvalidValueError
	var missing *pflag.ValueRequiredError
	switch {
	case errors.As(err, &unknown) && len(unknown.GetSpecifiedName()) > 1:
		var flags []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { flags = append(flags, f.Name) })
		if likely := closest(unknown.GetSpecifiedName(), flags); likely != "" {
			return fmt.Errorf("unknown flag --%s; did you mean --%s?", unknown.GetSpecifiedName(), likely)
		}
		return fmt.Errorf("unknown flag --%s", unknown.GetSpecifiedName())
	case errors.As(err, &value):
		f := value.GetFlag()
		return fmt.Errorf("--%s: %w", f.Name, config.BadValue(f.Value.Type(), value.GetValue(), errors.Unwrap(value)))
	case errors.As(err, &missing):
		return fmt.Errorf("--%s needs a value", missing.GetSpecifiedName())
	}
	return err
}

// closest returns a word that begins with s, or that differs in at most a third of its letters;
// else "".
func closest(s string, words []string) string {
	c := cobra.Command{SuggestionsMinimumDistance: max(1, len(s)/3)}
	for _, w := range words {
		c.AddCommand(&cobra.Command{Use: w, Run: func(*cobra.Command, []string) {}})
	}
	return append(c.SuggestionsFor(s), "")[0]
}

func bind(cmd *cobra.Command, p any, name, usage string) { config.Flag(cmd.Flags(), p, name, usage) }
