package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"loggia/api/v1"
	"loggia/internal/shell"
)

// HookGrace is how long a hook without a timeout may hold up the next version.
const HookGrace = time.Hour

// outputTimeout is how long a hook's output is read after its shell has ended. A daemon may keep the pipe open.
const outputTimeout = 5 * time.Second

// ShellHook returns a hook that runs a shell command with LOGGIA_FILE and LOGGIA_VERSION set. Ending it kills its
// child processes too.
func ShellHook(script, file string, stdout, stderr io.Writer) func(context.Context, v1.Version) error {
	return func(ctx context.Context, v v1.Version) error {
		cmd := shell.Command(ctx, script)
		cmd.Env = append(os.Environ(), "LOGGIA_FILE="+file, "LOGGIA_VERSION="+v.Name)
		cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdout, stderr, outputTimeout
		if err := cmd.Run(); !errors.Is(err, exec.ErrWaitDelay) {
			return err
		}
		return nil
	}
}

// runHook runs the hook until it ends or has to be ended.
func (f *follower) runHook(ctx context.Context, v v1.Version) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- f.Hook(ctx, v) }()
	end := func(reason error) error {
		if cancel(); <-done == nil {
			return nil
		}
		return reason
	}
	wait := f.HookTimeout
	if wait == 0 {
		wait = HookGrace
	}
	for warned := false; ; warned, wait = true, f.Interval {
		select {
		case err := <-done:
			return err
		case <-time.After(wait):
		}
		if f.HookTimeout > 0 {
			return end(fmt.Errorf("killed after --exec-timeout %s", f.HookTimeout))
		}
		_, content, err := f.check(ctx)
		_ = f.save() // update reports a failure
		if err == nil && content != f.state.Content || withdrawn(err) {
			return end(fmt.Errorf("killed because it ran for more than %s and the version was replaced or withdrawn", HookGrace))
		}
		if !warned && f.Log != nil {
			fmt.Fprintf(f.Log, "warning: --exec for version %s has run for %s and will be killed when the version changes; "+
				"set --exec-timeout to choose a limit\n", v.Name, HookGrace)
		}
	}
}
