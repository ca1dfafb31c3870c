//go:build unix

package appinstall

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

type machine struct {
	Agent
	t     *testing.T
	trace string
}

func newMachine(t *testing.T) *machine {
	m := &machine{Agent{t.TempDir(), time.Minute, "boot", io.Discard, time.Minute}, t, filepath.Join(t.TempDir(), "trace")}
	t.Setenv("TRACE", m.trace)
	return m
}

// traced returns a script that records its name and the content of its package.
func traced(name string) string { return "echo " + name + `$(cat pkg) >>"$TRACE"` }

func release(version string) *Release {
	return &Release{Version: version, Package: File{"pkg", version}, Install: traced("install"), Remove: traced("remove")}
}

func download(_ context.Context, f File, path string) error {
	if f.Root == "unreachable" {
		return io.ErrUnexpectedEOF
	}
	return os.WriteFile(path, []byte(f.Root), 0o600)
}

func (m *machine) install(r *Release) error {
	ctx, stop := signal.NotifyContext(m.t.Context(), syscall.SIGTERM)
	defer stop()
	return m.Install(ctx, "g/app", r, download)
}

// expect checks an outcome and the scripts that ran since the last call.
func (m *machine) expect(err error, wantError, wantScripts string) {
	m.t.Helper()
	trace, _ := os.ReadFile(m.trace)
	_ = os.Remove(m.trace)
	got := strings.Join(strings.Fields(string(trace)), " ")
	if got != wantScripts || (err == nil) != (wantError == "") || err != nil && !strings.Contains(err.Error(), wantError) {
		m.t.Errorf("ran %q with error %v, want %q with error %q", got, err, wantScripts, wantError)
	}
}

func TestLifecycle(t *testing.T) {
	m := newMachine(t)
	m.expect(m.Update(t.Context(), "g/app", release("1"), download), "not installed", "")
	m.expect(m.install(release("1")), "", "install1")
	m.expect(m.install(release("1")), "", "")
	m.expect(m.install(release("unreachable")), "download pkg", "")
	m.expect(m.install(release("2")), "", "remove1 install2")
	third := release("3")
	third.Update = "false"
	m.expect(m.install(third), "code 1", "")
	m.expect(m.install(release("2")), "", "install2") // rollback
	third.Update = traced("update")
	m.expect(m.Update(t.Context(), "G/App", third, download), "", "update3")
	if kept, _ := filepath.Glob(filepath.Join(m.Dir, "*", "*", "pkg")); len(kept) != 1 {
		t.Errorf("packages on disk: %v", kept)
	}
	m.expect(m.Remove(t.Context(), "g/app", false), "", "remove3")
	m.expect(m.Remove(t.Context(), "g/app", false), "", "")
}

func TestFailures(t *testing.T) {
	m, r := newMachine(t), release("1")
	for _, name := range []string{"../x", "/x", "a/b", `..\x`, "..", ".", "a\n", strings.Repeat("x", 256), "PKG"} {
		r.Config = File{name, "content"}
		m.expect(m.install(r), "invalid file name", "")
	}
	r.Config, r.Install, r.Remove = File{}, "sleep 600", traced("remove")+"; exit 7"
	for _, m.Timeout = range []time.Duration{time.Nanosecond, 50 * time.Millisecond} { // before and after the start
		if failure, ok := errors.AsType[*ScriptError](m.install(r)); !ok || failure.ExitCode != exitTimeout {
			t.Errorf("timeout of %s: %v", m.Timeout, failure)
		}
	}
	m.Timeout = time.Minute
	m.expect(m.Remove(t.Context(), "g/app", false), "code 7", "remove1")
	m.expect(m.Remove(t.Context(), "g/app", true), "", "remove1")
	if records, err := m.Status(); err != nil || len(records) > 0 {
		t.Errorf("after a forced remove: %v, %v", records, err)
	}
}

func TestATerminatedScriptFailsWithoutAShutdown(t *testing.T) {
	m, r := newMachine(t), release("1")
	m.ShutdownWait = 0
	r.Install += "; echo stopping; kill -TERM $$"
	m.expect(m.install(r), "code 143", "install1")
	m.BootID += "+" // a later reboot does not make it a success
	m.expect(m.install(r), "stopping", "install1")
}

func TestReboots(t *testing.T) {
	const shutdown = "kill -TERM $PPID $$"
	m, r := newMachine(t), release("1")
	r.Install += ";" + shutdown
	m.expect(m.install(r), "terminated", "install1")
	m.expect(m.install(r), "terminated", "install1") // no reboot yet, so not a success
	m.BootID += "+"
	m.expect(m.install(r), "", "")

	m, r.Rerun = newMachine(t), true
	for range 1 + maxReruns {
		m.expect(m.install(r), "terminated", "install1")
		m.BootID += "+"
	}
	m.expect(m.install(r), "rebooted 4 times", "")

	r.Install = traced("install") + "; if mkdir marker; then " + shutdown + "; fi"
	m.expect(m.install(r), "terminated", "install1")
	m.BootID += "+"
	m.expect(m.install(r), "", "install1")
	m.expect(m.install(r), "", "")
}

// A version can be revoked during the reboot. Its script must not run for a command that did not resolve it.
func TestOnlyTheRequestedReleaseRunsAgain(t *testing.T) {
	rebootDuring := func(m *machine, wantScripts string) {
		r := release("2")
		r.Rerun, r.Install, r.Update = true, r.Install+"; kill -TERM $PPID $$", traced("update")+"; kill -TERM $PPID $$"
		m.expect(m.install(r), "terminated", wantScripts)
		m.BootID += "+"
	}
	m := newMachine(t)
	rebootDuring(m, "install2")
	m.expect(m.Run(t.Context(), "g/app", "action", nil, io.Discard), "a reboot interrupted", "")
	m.expect(m.Remove(t.Context(), "g/app", false), "", "remove2")
	rebootDuring(m, "install2")
	m.expect(m.install(release("1")), "", "install1")
	rebootDuring(m, "update2")
	m.expect(m.Update(t.Context(), "g/app", release("1"), download), "", "install1")
}

func TestScriptsGetNoCredentials(t *testing.T) {
	for _, name := range []string{"LOGGIA_TOKEN", "LOGGIA_TOKEN_FILE", "LOGGIA_CLIENT_ID", "LOGGIA_CLIENT_SECRET",
		"LOGGIA_FEDERATED_TOKEN_FILE", "LOGGIA_CONTEXT", "LOGGIA_SERVER_CONFIG", "Loggia_Token"} {
		t.Setenv(name, "marker")
	}
	t.Setenv("LOGGIA_ZONE", "marker-TOKEN")
	m, r := newMachine(t), release("1")
	r.Install = `env | grep =marker >>"$TRACE"`
	m.expect(m.install(r), "", "LOGGIA_ZONE=marker-TOKEN")
}
