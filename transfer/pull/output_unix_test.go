//go:build unix

package pull

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/transfer/chunk"
)

func TestPullWritesASparseFile(t *testing.T) {
	g := scaledRig(t, 8<<20+512, 40<<20+512)
	if err := os.WriteFile(g.out, []byte("an older disk"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := newNode(g.g, g.d)
	p, err := Run(t.Context(), n, g.options())
	if err != nil {
		t.Fatal(err)
	}
	g.check()
	if p.Done() != p.Total || p.Total != g.d.Data || p.Resumed != 0 || p.Wire != n.stored.Load() {
		t.Errorf("%+v for a disk of %d bytes data, %d sent", p, g.d.Data, n.stored.Load())
	}
	st, err := os.Stat(g.out)
	if err != nil {
		t.Fatal(err)
	}
	if used := st.Sys().(*syscall.Stat_t).Blocks * 512; used > g.d.Data+g.d.Data/16+1<<20 {
		t.Errorf("the file uses %d bytes for %d of data", used, g.d.Data)
	}
	if st.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, that of the file replaced was 0600", st.Mode())
	}
}

func TestPullThroughALink(t *testing.T) {
	g := newRig(t, 4<<20)
	real := g.out
	g.out = filepath.Join(filepath.Dir(real), "link")
	if err := errors.Join(os.WriteFile(real, nil, 0o644), os.Symlink(real, g.out)); err != nil {
		t.Fatal(err)
	}
	if _, err := Run(t.Context(), newNode(g.g, g.d), g.options()); err != nil {
		t.Fatal(err)
	}
	g.check()
	g.out = real
	g.check()
}

func TestPartialFileThatIsALink(t *testing.T) {
	g := newRig(t, 2<<20)
	dir := filepath.Dir(g.out)
	victim := filepath.Join(dir, "victim")
	if err := errors.Join(os.WriteFile(victim, []byte("mine"), 0o644),
		os.Symlink(victim, filepath.Join(dir, ".disk.raw."+g.d.Root.Short()+".partial"))); err != nil {
		t.Fatal(err)
	}
	if _, err := Run(t.Context(), newNode(g.g, g.d), g.options()); err == nil {
		t.Error("an unfinished file that is a link was followed")
	}
	if b, _ := os.ReadFile(victim); string(b) != "mine" {
		t.Error("another file was overwritten")
	}
}

// A failed write ends the pull with that error, and the next pull resumes from the data written so far.
func TestWriteFails(t *testing.T) {
	g := newRig(t, 8<<20)
	out, err := openOutput(g.out, "", g.d.Root, g.d.Size, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	name := out.partial
	if err := out.close(false); err != nil {
		t.Fatal(err)
	}
	if out.file, err = os.Open(name); err != nil { // cannot be written to
		t.Fatal(err)
	}
	err = out.write([]byte("x"), 0)
	if !errors.Is(err, syscall.EBADF) {
		t.Errorf("got %v", err)
	}
	if err := out.close(false); err != nil {
		t.Fatal(err)
	}
	g.unfinished(1)
	if _, err := Run(t.Context(), newNode(g.g, g.d), g.options()); err != nil {
		t.Fatal(err)
	}
	g.check()
}

// A new image's mode follows the umask, an unfinished file is private to its owner, and a read-only output can be
// replaced.
func TestModes(t *testing.T) {
	defer unix.Umask(unix.Umask(0o027))
	name := filepath.Join(t.TempDir(), "disk.raw")
	for _, want := range []os.FileMode{0o640, 0o444} {
		if want == 0o444 {
			if err := os.Chmod(name, want); err != nil {
				t.Fatal(err)
			}
		}
		for _, whole := range []bool{false, true} {
			o, err := openOutput(name, "", chunk.ID{1}, 4, nil, false)
			if err != nil {
				t.Fatal(err)
			}
			if st, err := o.file.Stat(); err != nil || st.Mode() != partialMode {
				t.Errorf("unfinished: %v, %v", st.Mode(), err)
			}
			if err := o.close(whole); err != nil {
				t.Fatal(err)
			}
		}
		if st, err := os.Stat(name); err != nil || st.Mode() != want {
			t.Errorf("finished: %v, %v; want %v", st.Mode(), err, want)
		}
	}
}

// A pull through a dangling symbolic link creates the link's target.
func TestDanglingSymlink(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "big"), 0o700), os.Symlink("big/disk.raw", filepath.Join(dir, "disk.raw"))); err != nil {
		t.Fatal(err)
	}
	o, err := openOutput(filepath.Join(dir, "disk.raw"), "", chunk.ID{1}, 4, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := o.close(true); err != nil {
		t.Fatal(err)
	}
	if st, err := os.Lstat(filepath.Join(dir, "big", "disk.raw")); err != nil || !st.Mode().IsRegular() {
		t.Errorf("%v, %v", st, err)
	}
}
