//go:build unix

package follow

import (
	"context"
	"io"
	"os"
	"testing"

	"loggia/api/v1"
)

func TestEndingAHookKillsItsChildren(t *testing.T) {
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error)
	go func() {
		defer input.Close()
		done <- ShellHook(`sleep 1000 & printf %s $LOGGIA_VERSION; wait`, "disk", input, input)(ctx, v1.Version{Name: "7"})
	}()
	var version [1]byte
	if _, err := output.Read(version[:]); err != nil || version[0] != '7' {
		t.Fatalf("the hook printed %q: %v", version, err)
	}
	if cancel(); <-done == nil {
		t.Error("a killed hook succeeded")
	}
	_, _ = io.Copy(io.Discard, output) // ends when no child holds the pipe
}
