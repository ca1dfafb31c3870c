package follow

import (
	"cmp"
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
		cmd.Stdout = stdout
		cmd.Stderr = stderr
		cmd.WaitDelay = outputTimeout
		if err := cmd.Run(); !errors.Is(err, exec.ErrWaitDelay) {
			return err
		}
		return nil
	}
}

// runHook runs the hook until it ends or has to be ended.
func (f *follower) runHook(ctx context.Context, v v1.Version) error {
	timer := time.NewTimer(cmp.Or(f.HookTimeout, HookGrace))
	warned := false
	defer timer.Stop()
	return Supervise(ctx, func(ctx context.Context) error { return f.Hook(ctx, v) }, timer.C, func() error {
		if f.HookTimeout > 0 {
			return fmt.Errorf("killed after --exec-timeout %s", f.HookTimeout)
		}
		_, content, err := f.check(ctx)
		_ = f.save() // update reports a failure
		if err == nil && content != f.state.Content || Withdrawn(err) {
			return fmt.Errorf("killed because it ran for more than %s and the version was replaced or withdrawn", HookGrace)
		}
		if !warned && f.Log != nil {
			fmt.Fprintf(f.Log, "warning: --exec for version %s has run for %s and will be killed when the version changes; "+
				"set --exec-timeout to choose a limit\n", v.Name, HookGrace)
		}
		warned = true
		timer.Reset(f.Interval)
		return nil
	})
}
