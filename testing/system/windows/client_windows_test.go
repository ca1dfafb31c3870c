package windows

import (
	"bytes"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// client runs loggia.exe in its own working directory, with its own profile and temporary directory.
type client struct {
	t   *testing.T
	dir string
	env []string
}

// newClient also checks, after the test, that no command has left a temporary or partial file.
func newClient(t *testing.T) *client {
	if os.Getenv("LOGGIA_EXE") == "" {
		t.Fatal("LOGGIA_EXE is not set; run make test-windows")
	}
	temp, profile := t.TempDir(), t.TempDir()
	c := &client{t: t, dir: filepath.Join(t.TempDir(), "my images"),
		env: append(os.Environ(), "TMP="+temp, "TEMP="+temp, "USERPROFILE="+profile, "APPDATA="+profile)}
	c.must(os.Mkdir(c.dir, 0o700))
	t.Cleanup(func() {
		temporary, _ := filepath.Glob(filepath.Join(temp, "*"))
		hidden, _ := filepath.Glob(c.path(".*"))
		hidden = slices.DeleteFunc(hidden, func(path string) bool { return strings.Contains(filepath.Base(path), ".follow") })
		if left := append(temporary, hidden...); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
	})
	return c
}

func (c *client) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) path(name string) string { return filepath.Join(c.dir, name) }

func (c *client) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), os.Getenv("LOGGIA_EXE"), args...)
	cmd.Dir, cmd.Env = c.dir, c.env
	return cmd
}

// exits runs a command that must end with code.
func (c *client) exits(code int, args ...string) (stdout []byte, stderr string) {
	c.t.Helper()
	var messages strings.Builder
	cmd := c.command(args...)
	cmd.Stderr = &messages
	stdout, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != code {
		c.t.Fatalf("loggia %q: got %v, want exit code %d\n%s", args, err, code, &messages)
	}
	return stdout, messages.String()
}

// run runs a command that must succeed, and returns its standard output. No argument may contain a space.
func (c *client) run(line string) []byte {
	c.t.Helper()
	stdout, _ := c.exits(0, strings.Fields(line)...)
	return stdout
}

func (c *client) write(name string, content []byte) {
	c.t.Helper()
	c.must(os.WriteFile(c.path(name), content, 0o600))
}

func (c *client) expectFile(name string, want []byte) {
	c.t.Helper()
	if got, err := os.ReadFile(c.path(name)); err != nil || !bytes.Equal(got, want) {
		c.t.Fatalf("%s holds %.40q (%d bytes), want %.40q (%d bytes): %v", name, got, len(got), want, len(want), err)
	}
}

// awaitLog waits until the content of a file meets a condition.
func (c *client) awaitLog(name, what string, done func(text string) bool) {
	c.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for now := range time.Tick(50 * time.Millisecond) {
		text, _ := os.ReadFile(c.path(name))
		if done(string(text)) {
			return
		}
		if now.After(deadline) {
			c.t.Fatalf("%s lacks %s:\n%s", name, what, text)
		}
	}
}

// publishTwo publishes versions 1.0.0 and 1.1.0 of an image, which share most of their data.
func (c *client) publishTwo(image string) (older, newer []byte) {
	c.t.Helper()
	older = make([]byte, 8<<20)
	rand.Read(older[512 : 4<<20])
	newer = bytes.Clone(older)
	rand.Read(newer[3<<20 : 5<<20])
	c.write("older.raw", older)
	c.write("newer.raw", newer)
	c.run("publish older.raw " + image + "/1.0.0")
	c.run("publish newer.raw " + image + "/1.1.0")
	return older, newer
}
