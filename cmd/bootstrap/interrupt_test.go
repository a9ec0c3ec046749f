package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// interruptWhile starts cmd, waits until it hangs, and presses Ctrl-C until it has ended.
func interruptWhile(t *testing.T, cmd *exec.Cmd, hangs func() error) syscall.WaitStatus {
	signal.Notify(make(chan os.Signal, 1), os.Interrupt) // in a shell's background, cmd would inherit to ignore it
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if err := hangs(); err != nil {
		t.Fatal(err)
	}
	go func() {
		for cmd.Process.Signal(os.Interrupt) == nil {
			time.Sleep(20 * time.Millisecond)
		}
	}()
	_ = cmd.Wait()
	return cmd.ProcessState.Sys().(syscall.WaitStatus)
}

func TestSecondInterrupt(t *testing.T) {
	capped.Run(t, 64, func(t *testing.T) {
		pipe := t.TempDir() + "/config"
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(os.Args[0], "status", "--config", pipe, "--state-dir", t.TempDir())
		ended := interruptWhile(t, cmd, func() error {
			silent, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns when the command has opened it
			t.Cleanup(func() { silent.Close() })
			return err
		})
		if ended.Signal() != syscall.SIGINT {
			t.Errorf("it ended with %v", cmd.ProcessState)
		}
	})
}

func TestSecondInterruptTidies(t *testing.T) {
	if dir := os.Getenv("HANGS_IN"); dir != "" {
		limits.TidyTime.Most = int64(time.Millisecond)
		defer tidyFirst(dir)()
		fmt.Println("hangs")
		time.Sleep(time.Hour)
	}
	capped.Run(t, 64, func(t *testing.T) {
		dir := t.TempDir()
		cmd := exec.Command(os.Args[0], "-test.run="+t.Name())
		cmd.Env = append(os.Environ(), "HANGS_IN="+dir)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		ended := interruptWhile(t, cmd, func() error { _, err := out.Read([]byte{0}); return err })
		if _, err := os.Stat(dir); ended.ExitStatus() != exitFailed || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("it ended with %v; its folder: %v", cmd.ProcessState, err)
		}
	})
}
