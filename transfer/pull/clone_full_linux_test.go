//go:build full

package pull

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/diskformat"
	"loggia/testing/harness/loopfs"
)

func mount(t *testing.T, kind string, options ...string) *loopfs.FS {
	t.Helper()
	fs, err := loopfs.New(t.TempDir(), kind, 320<<20, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := fs.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return fs
}

func TestCloningOnRealFileSystems(t *testing.T) {
	const raw = diskformat.OutputRaw
	v := newCloneVersions(t)
	for _, kind := range []string{"xfs", "btrfs"} {
		t.Run(kind, func(t *testing.T) {
			testCloning(t, v, mount(t, kind).Dir)
			for _, format := range []diskformat.Output{raw, diskformat.OutputQCOW2, diskformat.OutputVHD} {
				t.Run("space of "+string(format), func(t *testing.T) {
					fs := mount(t, kind)
					g := v.rig(t, fs.Dir, format, format)
					before, err := fs.Used()
					p := g.pull(70, 100)
					after, errAfter := fs.Used()
					if err = errors.Join(err, errAfter); err != nil || after-before > p.Total-p.Shared+768<<10 {
						t.Errorf("%d bytes of new space for %+v; %v", after-before, p, err)
					}
				})
			}
			t.Run("power failure", func(t *testing.T) {
				fs := mount(t, kind)
				g := v.rig(t, fs.Dir, raw, raw)
				g.pull(70, 100)
				saved := fs.Image + ".saved" // has only what reached the device
				if out, err := exec.Command("cp", fs.Image, saved).CombinedOutput(); err != nil {
					t.Fatal(err, string(out))
				}
				if err := errors.Join(fs.Unmount(), os.Rename(saved, fs.Image), fs.Mount()); err != nil {
					t.Fatal(err)
				}
				g.check()
			})
			t.Run("full disk", func(t *testing.T) {
				fs := mount(t, kind)
				g := v.rig(t, fs.Dir, raw, raw)
				g.o.Progress = nil
				filler, filled := filepath.Join(fs.Dir, "filler"), false
				g.aroundClones(func(clone func() error, _, _ int64) error {
					if !filled {
						filled = true
						fillUp(t, filler)
					}
					return clone()
				})
				if _, err := Run(t.Context(), newNode(g.g, g.d), g.o); !errors.Is(err, unix.ENOSPC) {
					t.Fatalf("got %v, want ENOSPC", err)
				}
				err := os.Remove(filler)
				if _, syncErr := fs.Used(); err != nil || syncErr != nil {
					t.Fatal(err, syncErr)
				}
				g.pull(0, 100)
			})
			t.Run("another file system", func(t *testing.T) {
				g := v.rig(t, mount(t, kind).Dir, raw, raw)
				g.out = filepath.Join(mount(t, kind).Dir, "disk")
				g.o.Out = g.out
				g.pull(0, 0)
			})
		})
	}
	t.Run("xfs without reflinks", func(t *testing.T) { v.rig(t, mount(t, "xfs", "-m", "reflink=0").Dir, raw, raw).pull(0, 0) })
}

// fillUp allocates all free space to a new file.
func fillUp(t *testing.T, path string) {
	f, err := os.Create(path)
	if err != nil {
		t.Error(err)
		return
	}
	defer f.Close()
	for off, n := int64(0), int64(16<<20); n >= 4096; {
		if unix.Fallocate(int(f.Fd()), 0, off, n) == nil {
			off += n
		} else {
			n /= 2
		}
	}
}
