//go:build hosts

package hosts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

// hostSetup says how the agent reaches a platform.
type hostSetup struct {
	driver   string   // the driver's line in the configuration, such as "incus: {}"
	env      []string // the environment of the platform's programs
	programs []string // their absolute paths
	// changing is an extended regular expression. It matches the command lines ("NAME ARG...") that change the platform.
	changing string
}

// wrapper stands in for a platform's program. Kill point 2n-1 is before the n-th changing command, and 2n is after it.
const wrapper = `#!/bin/sh
if ! printf '%%s\n' "${0##*/} $*" | grep -Eq -e "$TEST_CHANGING"; then exec '%[1]s' "$@"; fi
echo >>"$TEST_COUNTER"
n=$(wc -l <"$TEST_COUNTER")
if [ $((2 * n - 1)) = "$TEST_KILL_POINT" ]; then kill -9 $PPID; exit 1; fi
'%[1]s' "$@"
status=$?
if [ $((2 * n)) = "$TEST_KILL_POINT" ]; then kill -9 $PPID; fi
exit $status
`

// agent is a host that follows the channel stable of one image.
type agent struct {
	dir, config string
	env         []string
}

// addAgent registers a host with the name of the image.
func (c *cluster) addAgent(t *testing.T, image string, s hostSetup) *agent {
	t.Helper()
	dir := t.TempDir()
	a := &agent{dir: dir, config: filepath.Join(dir, "host.yaml")}
	config := fmt.Sprintf("%s\nstate: %s/state\nimages:\n  - follow: g/%s/stable\n    keep: 2\n    %s\n",
		c.loggia(t, "host", "add", image, "--scope", "g"), dir, image, s.driver)
	must(t, os.WriteFile(a.config, []byte(config), 0o600))
	bin := filepath.Join(dir, "bin")
	must(t, os.Mkdir(bin, 0o700))
	for _, program := range s.programs {
		must(t, os.WriteFile(filepath.Join(bin, filepath.Base(program)), fmt.Appendf(nil, wrapper, program), 0o700))
	}
	a.env = slices.Concat([]string{"HOME=" + dir}, s.env, []string{"PATH=" + bin + ":" + os.Getenv("PATH"),
		"TEST_CHANGING=" + s.changing, "TEST_COUNTER=" + filepath.Join(dir, "counter")})
	return a
}

func (a *agent) command(ctx context.Context, t *testing.T, killPoint int, flags ...string) *exec.Cmd {
	must(t, os.WriteFile(filepath.Join(a.dir, "counter"), nil, 0o600))
	cmd := exec.CommandContext(ctx, *binary, append([]string{"agent", "--config", a.config}, flags...)...)
	cmd.Env = append(slices.Clone(a.env), fmt.Sprint("TEST_KILL_POINT=", killPoint))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// once runs the agent with --once, and returns its messages. Kill point 0 is never reached.
func (a *agent) once(t *testing.T, killPoint int) (log string, killed bool, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	out, err := a.command(ctx, t, killPoint, "--once").CombinedOutput()
	if exit := new(exec.ExitError); errors.As(err, &exit) && ctx.Err() == nil && exit.ExitCode() == -1 {
		return string(out), true, nil
	}
	return string(out), false, err
}

// converge runs the agent once, and requires success.
func (a *agent) converge(t *testing.T) {
	t.Helper()
	if log, killed, err := a.once(t, 0); err != nil || killed {
		t.Fatalf("the agent failed (%v):\n%s", err, log)
	}
}

// changes returns how many changing commands the agent's last process ran.
func (a *agent) changes(t *testing.T) int {
	counter, err := os.ReadFile(filepath.Join(a.dir, "counter"))
	must(t, err)
	return len(counter)
}

// start runs the agent until the test ends.
func (a *agent) start(t *testing.T) {
	var log bytes.Buffer
	cmd := a.command(t.Context(), t, 0)
	cmd.Stdout, cmd.Stderr = &log, &log
	must(t, cmd.Start())
	t.Cleanup(func() {
		if _ = cmd.Wait(); t.Failed() {
			t.Logf("the agent's log:\n%s", &log)
		}
	})
}
