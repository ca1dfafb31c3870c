package e2e

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"loggia/api/v1"
)

const promptEnd = "[y/N] "

// openTerminal returns the two ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (master, slave *os.File) {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	master = os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { master.Close() })
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		slave, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return master, slave
}

// atTerminal runs a command line on a terminal, types the answer at its prompt, and checks the exit code and the screen.
// An empty answer means that it must not ask.
func (u user) atTerminal(t *testing.T, line, answer string, code int, texts ...string) string {
	t.Helper()
	return u.atTerminalOf(t, 0, line, answer, code, texts...)
}

// atTerminalOf is atTerminal with a width. A terminal with 0 columns does not tell its size.
func (u user) atTerminalOf(t *testing.T, columns int, line, answer string, code int, texts ...string) string {
	t.Helper()
	return onTerminal(t, u.command(strings.Fields(line)...), columns, answer, code, texts...)
}

// onTerminal is atTerminalOf for a command whose outputs may already be redirected.
func onTerminal(t *testing.T, cmd *exec.Cmd, columns int, answer string, code int, texts ...string) string {
	t.Helper()
	master, slave := openTerminal(t)
	if err := unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: uint16(columns)}); err != nil {
		t.Fatal(err)
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = slave, cmp.Or[io.Writer](cmd.Stdout, slave), cmp.Or[io.Writer](cmd.Stderr, slave)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	err := cmd.Start()
	if slave.Close(); err != nil {
		t.Fatal(err)
	}
	if err := master.SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
		t.Fatal(err)
	}
	screen, asked := "", false
	for buffer := make([]byte, 4096); err == nil; { // the read fails once the command has exited
		var n int
		n, err = master.Read(buffer)
		if screen += string(buffer[:n]); !asked && strings.HasSuffix(screen, promptEnd) {
			asked = true
			if _, err := master.WriteString(cmp.Or(answer, "n\n")); err != nil {
				t.Error(err)
			}
		}
	}
	if os.IsTimeout(err) {
		_ = cmd.Process.Kill()
	}
	_ = cmd.Wait() // the exit code is checked below
	if asked != (answer != "") || cmd.ProcessState.ExitCode() != code {
		t.Errorf("loggia %s: asked: %t, exit %d, want %d\n%s", cmd.Args[1:], asked, cmd.ProcessState.ExitCode(), code, screen)
	}
	wantTexts(t, screen, texts...)
	return screen
}

func wantTexts(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
			t.Errorf("missing %q in:\n%s", text, output)
		}
	}
}

func TestDeletionAsksOnATerminal(t *testing.T) {
	t.Parallel()
	c := startDev(t, "west")
	u := c.with("CI=")
	disk := image(t, filepath.Join(t.TempDir(), "raw"), 2, 1)
	for _, version := range []string{"1.0.0", "2.0.0", "3.0.0", "4.0.0", "5.0.0", "6.0.0", "7.0.0"} {
		u.ok(t, "publish", disk, "prod/db/"+version)
	}
	for answer, code := range map[string]int{"\n": 1, "n\n": 1, "yesterday\n": 1, "\x04": 1, "\x03": 130} {
		u.atTerminal(t, "version delete prod/db/1.0.0", answer, code, "Permanently delete version prod/db/1.0.0", "nothing was changed")
	}
	for _, line := range []string{"version delete prod/db/1.0.0", "gallery delete prod --recursive", "retention set prod/db --max-versions 1"} {
		logged := u.command(strings.Fields(line)...)
		logged.Stdout, logged.Stderr = io.Discard, io.Discard
		onTerminal(t, logged, 0, "n\n", 1, "prod")
	}
	u.atTerminal(t, "version delete prod/db/1.0.0", "Y\n", 0, "Deleted version prod/db/1.0.0.")
	u.atTerminal(t, "version delete prod/db/1.0.0", "", 3)
	u.atTerminal(t, "version rm prod/db/2.0.0 --yes", "", 0, "Deleted version")
	u.with("CI=true").atTerminal(t, "version remove prod/db/3.0.0", "", 0)
	u.with("LOGGIA_NO_PROMPT=1").atTerminal(t, "version delete prod/db/4.0.0", "", 0)
	if r := u.run(t, "version", "delete", "prod/db/5.0.0"); r.code != 0 || r.out+r.err != "" {
		t.Errorf("a script saw %+v", r)
	}

	u.atTerminal(t, "retention set prod/db --max-versions 1", "n\n", 1, "deletes 1 of the versions of prod/db (6.0.0)")
	u.atTerminal(t, "retention set prod/db --max-versions 5", "", 0)
	empty := writeIn(t, c.dir, "empty.json", `{"resources": []}`)
	u.atTerminal(t, "deploy --mode Complete -f "+empty, "n\n", 1, "everything in resource group default")

	u.ok(t, "gallery", "update", "prod", "--soft-delete")
	u.atTerminal(t, "version delete prod/db/6.0.0", "", 0, "loggia version restore prod/db/6.0.0")
	u.atTerminal(t, "version purge prod/db/6.0.0", "yes\n", 0, "Purged version prod/db/6.0.0.")
	u.ok(t, "gallery", "update", "prod", "--soft-delete=false")

	u.ok(t, "token", "create", "pipeline")
	u.atTerminal(t, "token delete pipeline", "n\n", 1)
	u.atTerminal(t, "token delete pipeline", "y\n", 0, "Permanently delete token pipeline?", "Deleted token pipeline.")
	u.ok(t, "lock", "create", "keep", "prod")
	u.atTerminal(t, "lock delete keep prod", "", 0, "Deleted lock keep of prod.")

	u.atTerminal(t, "gallery delete prod", "", 5, "1 image, 1 version", "--recursive")
	u.atTerminal(t, "gallery delete prod --recursive --dry-run", "", 0, "prod/db/7.0.0")
	u.atTerminal(t, "gallery delete prod --recursive", "n\n", 1)
	u.atTerminal(t, "resource-group delete default --recursive", "n\n", 1, "all its galleries")
	if left := read[[]v1.Version](t, u, "version", "ls", "prod/db"); len(left) != 1 {
		t.Errorf("left: %+v", left)
	}
	u.atTerminal(t, "gallery delete prod --recursive", "y\n", 0, "Deleted gallery prod with 1 image, 1 version.")
	u.fails(t, 3, nil, "gallery", "show", "prod")
}

func TestJoinCommandsCanBePasted(t *testing.T) {
	t.Parallel()
	s, dir := startServers(t, []string{"a"}, nil), t.TempDir()
	paste := func(line, flags, service string) {
		t.Helper()
		if r := s.run(t, strings.Fields(line)...); r.err != "" {
			t.Errorf("without a terminal: %s", r.err)
		}
		screen, loggia := strings.TrimSpace(s.atTerminal(t, line, "", 0)), s.command()
		pasted := strings.Replace(screen[strings.LastIndex(screen, "\n"):], "/srv/", "", 1)
		sh := exec.Command("sh", "-c",
			`loggia() { "$0" "$@" `+flags+`; }; systemctl() { echo "started $3."; }; uname() { echo Shop; }`+pasted, loggia.Path)
		sh.Dir, sh.Env = dir, loggia.Env
		out, _ := sh.CombinedOutput()
		wantTexts(t, string(out), "started "+service+".")
	}
	s.ok(t, "gallery", "create", "g")
	paste("host join-token --scope g", "--config host.yaml", "loggia-agent")
	s.says(t, "host show shop", 0, "Region: a")

	_, gossip, _ := strings.Cut(port(t), ":")
	paste("members join-token --region b --seat voter --zone it's$HOME", "--dir b --advertise "+port(t)+" --gossip-port "+gossip, "loggia")
	start(t, filepath.Join(dir, "log"), "server", "--config", filepath.Join(dir, "b", "loggia.yaml"))
	s.awaitText(t, "it's$HOME", "members")
	s.says(t, "members", 0, "in b does not vote yet")
}
