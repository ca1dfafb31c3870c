//go:build unix

package main

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// TestCachedRuns runs scripts/test-cached.sh twice on a small module, and changes a file that only a child process reads.
func TestCachedRuns(t *testing.T) {
	script, err := filepath.Abs("../test-cached.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":          {Data: []byte("module m\ngo 1.27\n")},
		"input":           {},
		"pure/a_test.go":  {Data: []byte(`package pure; import "testing"; func TestA(t *testing.T) { t.Run("b", func(*testing.T) {}) }`)},
		"helper/a.go":     {Data: []byte(`package helper; import "os/exec"; func Run() error { return exec.Command("cat", "../input").Run() }`)},
		"child/a_test.go": {Data: []byte(`package child_test; import ("testing"; "m/helper"); func TestA(t *testing.T) { if helper.Run() != nil { t.Fail() } }`)},
	}); err != nil {
		t.Fatal(err)
	}
	run := func(passes bool, lines ...string) {
		t.Helper()
		cmd := exec.Command(script, "2", "./...", "-json", "-vet=off")
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOFLAGS=-trimpath -gcflags=all=-dwarf=false", "CGO_ENABLED=0")
		events, err := cmd.CombinedOutput()
		if (err == nil) != passes {
			t.Fatalf("the script ended with %v:\n%s", err, events)
		}
		var out strings.Builder
		r := newReport(&out)
		if err := r.read(bufio.NewReader(bytes.NewReader(events))); err != nil {
			t.Fatal(err)
		}
		r.finish()
		for _, line := range lines {
			if !strings.Contains(out.String(), line+"\n") {
				t.Errorf("the report lacks %q:\n%s", line, &out)
			}
		}
	}
	run(true, "3 passed, 0 failed, 0 skipped")
	if err := os.Remove(filepath.Join(dir, "input")); err != nil {
		t.Fatal(err)
	}
	run(false, "pass m/pure (cached)", "fail m/child TestA", "2 passed, 1 failed, 0 skipped")
}
