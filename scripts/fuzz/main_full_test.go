//go:build full

package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

// The first target uses up the time, and the others must still be run and reported.
func TestEveryChosenTargetIsFuzzedOrFails(t *testing.T) {
	const head = "package p\nimport (\"testing\"; \"time\")\n"
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{
		"go.mod": {Data: []byte("module p\n")},
		"p_test.go": {Data: []byte(head + `
			func FuzzASlow(f *testing.F) { time.Sleep(time.Second); f.Skip() }
			func FuzzBroken(f *testing.F) { f.Fatal("broken") }`)},
		"tagged_test.go": {Data: []byte("//go:build other\n\n" + head + "func FuzzNotBuilt(f *testing.F) {}")},
	}); err != nil {
		t.Fatal(err)
	}
	err := run(t.Context(), 100*time.Millisecond, 0, 300*time.Millisecond, "0")
	for _, want := range []string{"FuzzASlow: no new input", "FuzzBroken: exit status 1", "FuzzNotBuilt: no new input"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
