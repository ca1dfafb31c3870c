package main

import (
	"os"
	"path/filepath"
	"testing"
)

// Temporary files cannot be created next to a device.
func TestRoomForAPull(t *testing.T) {
	dir := t.TempDir()
	for out, want := range map[string]string{filepath.Join(dir, "new"): dir, os.DevNull: os.TempDir()} {
		if got := roomFor(out); got != want {
			t.Errorf("pull to %s keeps files in %s, want %s", out, got, want)
		}
	}
}
