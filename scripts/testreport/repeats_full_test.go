//go:build full && unix

package main

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestRepeatedRuns runs scripts/test-repeat.sh on a small module. One of its tests fails only in the first round.
func TestRepeatedRuns(t *testing.T) {
	script, err := filepath.Abs("../test-repeat.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"go.mod": {Data: []byte("module m\ngo 1.27\n")},
		"pure/a_test.go": {Data: []byte(`package pure; import ("os"; "testing")
			func TestOnce(t *testing.T) { if os.Mkdir("ran", 0o700) == nil { t.Fail() } }
			func TestNever(t *testing.T) { t.Fail() }
			func TestAlways(t *testing.T) { if os.Getenv("LOGGIA_SUITE_SEED") != "" { t.Fail() } }`)},
		"child/a_test.go": {Data: []byte(`package child; import (_ "os/exec"; "testing"); func TestA(t *testing.T) {}`)},
	}); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(script, "2", "./...", "-test.timeout", "1m")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOFLAGS=-trimpath -gcflags=all=-dwarf=false", "CGO_ENABLED=0", "ROUNDS=2", "PROCESS_ROUNDS=1", "LOGGIA_SUITE_SEED=1")
	events, err := cmd.CombinedOutput()
	if err == nil {
		t.Errorf("the script has ignored the failures:\n%s", events)
	}

	var out strings.Builder
	r := newReport(&out)
	if err := r.read(bufio.NewReader(bytes.NewReader(events))); err != nil {
		t.Fatal(err)
	}
	r.finish()
	const flaky = "flaky m/pure TestOnce: failed 1 of 2 runs"
	if !slices.Equal(r.unstable(), []string{flaky}) || !strings.HasSuffix(out.String(), flaky+"\n4 passed, 3 failed, 0 skipped\n") {
		t.Errorf("got:\n%s", &out)
	}
}
