package pull

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/testing/harness/syscalls"
	"loggia/transfer/chunk"
)

func TestOutputWithoutOptionalFeatures(t *testing.T) {
	for name, c := range map[string]struct {
		call  uint32
		errno unix.Errno
	}{
		"chmod":        {unix.SYS_FCHMOD, unix.EOPNOTSUPP},
		"chmod on FAT": {unix.SYS_FCHMOD, unix.EPERM},
		"locks":        {unix.SYS_FLOCK, unix.ENOLCK},
		"truncate":     {unix.SYS_FTRUNCATE, unix.EOPNOTSUPP},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "disk.raw")
			if err := os.WriteFile(path, nil, 0o644); err != nil {
				t.Fatal(err)
			}
			before, _ := os.Stat(path)
			syscalls.Refuse(t, c.errno, c.call)
			o, err := openOutput(path, "", chunk.ID{1}, 4, nil, false)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(o.write([]byte("ab"), 0), o.close(true)); err != nil {
				t.Fatal(err)
			}
			got, _ := os.ReadFile(path)
			after, _ := os.Stat(path)
			if string(got) != "ab\x00\x00" || after.Mode() != before.Mode() {
				t.Errorf("got %q with mode %v, want the mode %v", got, after.Mode(), before.Mode())
			}
		})
	}
}

func TestOutputWithoutSeeks(t *testing.T) {
	dir := t.TempDir()
	syscalls.Refuse(t, unix.ESPIPE, unix.SYS_PWRITE64)
	_, err := openOutput(filepath.Join(dir, "disk.raw"), "", chunk.ID{1}, 4, nil, false)
	if !errors.Is(err, ErrOutput) || !strings.Contains(err.Error(), "seeks") || !strings.Contains(err.Error(), "-o -") {
		t.Errorf("got %v", err)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("left %v", left)
	}
}

func TestOutputThatCannotBeSynced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk.raw")
	syscalls.Refuse(t, unix.EINVAL, unix.SYS_FSYNC)
	o, err := openOutput(path, "", chunk.ID{1}, 4, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := o.close(true); err == nil || !strings.Contains(err.Error(), "--no-sync") {
		t.Errorf("got %v", err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("the output exists")
	}
}
