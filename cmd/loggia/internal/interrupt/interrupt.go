// Package interrupt decides what each signal does to a command.
package interrupt

import (
	"context"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
)

// reloads is set once a daemon has called Reloads. From then on, SIGHUP no longer cancels the command.
var reloads atomic.Bool

// Context returns a context that ends at SIGINT, SIGTERM or SIGHUP, so that the command can clean up. A further SIGINT or
// SIGTERM ends the process at once. SIGHUP stays ignored under nohup.
func Context() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	stop := make(chan os.Signal, 1)
	hangup := make(chan os.Signal, 1)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(hangup, syscall.SIGHUP) // never stopped: both the shell and the kernel send one when a terminal closes
	}
	go func() {
		for ended := false; !ended; {
			select {
			case <-stop:
				ended = true
			case <-hangup:
				ended = !reloads.Load()
			}
		}
		signal.Stop(stop)
		SurviveBrokenPipes() // the same signal has probably ended the other commands of a pipeline
		cancel()
	}()
	return ctx
}

// Reloads makes SIGHUP a request to reload, and returns the channel of those requests.
func Reloads() (requests <-chan os.Signal, stop func()) {
	reloads.Store(true)
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	return hangup, func() { signal.Stop(hangup) }
}

// SurviveBrokenPipes makes a write to a closed standard output or standard error return an error instead of ending the
// process. It catches SIGPIPE rather than ignoring it, because child processes would inherit an ignored signal.
func SurviveBrokenPipes() { signal.Notify(brokenPipes, syscall.SIGPIPE) }

var brokenPipes = make(chan os.Signal, 1) // never read
