// Package loopfs mounts new file systems on loop devices, for tests and benchmarks. It needs root.
package loopfs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"loggia/internal/hostfs"
)

// FS is a mounted file system.
type FS struct {
	Dir   string // the mount point
	Image string // the file behind the loop device
}

// New creates a file system of a kind such as xfs or btrfs in the directory parent, and mounts it there. XFS needs at
// least 300 MiB. options are arguments of mkfs.
func New(parent, kind string, size int64, options ...string) (*FS, error) {
	f := &FS{Dir: filepath.Join(parent, kind), Image: filepath.Join(parent, kind+".img")}
	if err := errors.Join(os.Mkdir(f.Dir, 0o755), os.WriteFile(f.Image, nil, 0o600), os.Truncate(f.Image, size)); err != nil {
		return nil, err
	}
	if err := run("mkfs."+kind, append(options, "-q", f.Image)...); err != nil {
		return nil, err
	}
	return f, f.Mount()
}

// Mount mounts the image. The kernel detaches the loop device when it is unmounted.
func (f *FS) Mount() error { return run("mount", "-o", "loop", f.Image, f.Dir) }

// Unmount fails if a file is still open.
func (f *FS) Unmount() error { return run("umount", f.Dir) }

// Used syncs the file system and returns the bytes that are not free.
func (f *FS) Used() (int64, error) {
	if err := run("sync", "-f", f.Dir); err != nil {
		return 0, err
	}
	space, err := hostfs.SpaceOf(f.Dir)
	return space.Total - space.Free, err
}

func run(program string, args ...string) error {
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s (needs root and scripts/setup.sh test): %w: %s", program, err, out)
	}
	return nil
}
