package diskuse

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func newImage(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "disk.raw")
	if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func open(t *testing.T, path string, flag int) *os.File {
	f, err := os.OpenFile(path, flag, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// lockAsQEMU takes shared locks on single bytes.
func lockAsQEMU(t *testing.T, path string, offsets ...int64) {
	f := open(t, path, os.O_RDONLY)
	for _, offset := range offsets {
		if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: offset, Len: 1}); err != nil {
			t.Fatal(err)
		}
	}
}

// holdOpen starts a process that is the only one to have a file open.
func holdOpen(t *testing.T, path string, flag int) {
	cmd, f := exec.Command("sleep", "600"), open(t, path, flag)
	cmd.ExtraFiles = []*os.File{f}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	f.Close()
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

func expect(t *testing.T, path, want string, writes bool) {
	t.Helper()
	uses := Probe(path)
	if !strings.Contains(uses.String(), want) || (len(uses) == 0) != (want == "") || (len(uses.Writers()) > 0) != writes {
		t.Errorf("%s: got %+v, want %q with writes %t", path, uses, want, writes)
	}
}

func TestQEMUsLocks(t *testing.T) {
	image := newImage(t)
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(image, link); err != nil {
		t.Fatal(err)
	}
	expect(t, link, "", false)
	lockAsQEMU(t, image, 100, 201, 203)
	expect(t, link, "locked for reading by QEMU", false)
	lockAsQEMU(t, image, 100, 101, 103, 201, 203)
	expect(t, link, "locked for writing by QEMU", true)
	expect(t, image+".missing", "", false)
}

func TestOpenFiles(t *testing.T) {
	image, namesake := newImage(t), newImage(t)
	holdOpen(t, image, os.O_RDONLY)
	expect(t, image, "", false)
	holdOpen(t, image, os.O_WRONLY)
	expect(t, image, "open for writing in process", true)
	expect(t, namesake, "", false)
	open(t, image, os.O_RDWR) // as if a script had passed it on
	expect(t, image, "", false)
}
