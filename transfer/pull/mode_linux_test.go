package pull

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/testing/harness/syscalls"
	"loggia/transfer/chunk"
)

func TestPrivateOutputReplacesAPublicFile(t *testing.T) {
	for chosen, want := range map[fs.FileMode]fs.FileMode{0: 0o600, 0o640: 0o640} {
		path := filepath.Join(t.TempDir(), "disk.raw")
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o644)); err != nil {
			t.Fatal(err)
		}
		o, err := openOutput(path, "", chunk.ID{1}, 4, nil, false)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(o.chooseMode(chosen, true), o.close(true)); err != nil {
			t.Fatal(err)
		}
		if info, _ := os.Stat(path); info.Mode() != want {
			t.Errorf("got %v, want %v", info.Mode(), want)
		}
	}
}

func TestPrivateOutputNeedsModes(t *testing.T) {
	defer unix.Umask(unix.Umask(0o022))
	dir := t.TempDir()
	syscalls.Refuse(t, unix.EOPNOTSUPP, unix.SYS_FCHMOD)
	o, err := openOutput(filepath.Join(dir, "disk.raw"), "", chunk.ID{1}, 4, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	defer o.close(false)
	if err := o.chooseMode(0, true); !errors.Is(err, ErrOutput) {
		t.Errorf("got %v", err)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("left %v", left)
	}
}
