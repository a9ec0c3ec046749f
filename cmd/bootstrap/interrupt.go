package main

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// tidyFirst is for a command that must not leave dir behind. Until release is called, a second
// Ctrl-C gives it TidyTime to end by itself. Then dir is removed, and the process ends.
func tidyFirst(dir string) (release func()) {
	signals, released := make(chan os.Signal, 2), make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		var late <-chan time.Time
		for seen := 0; ; {
			select {
			case <-released:
				return
			case <-signals:
				if seen++; seen == 2 {
					late = time.After(limits.TidyTime.Time())
				}
			case <-late:
				os.RemoveAll(dir)
				os.Exit(exitFailed)
			}
		}
	}()
	return func() { signal.Stop(signals); close(released) }
}
