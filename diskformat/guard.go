package diskformat

import (
	"fmt"
	"os"
	"time"

	"loggia/internal/hostfs"
)

// Guard detects changes to a file, which would make a copy of it inconsistent. Call Watch before opening the image,
// then call Check periodically and after the last read. It is safe for concurrent use.
type Guard struct {
	path  string
	stamp Stamp
}

// Stamp identifies the state of a file. Equal stamps, even from different processes, mean that the file system recorded
// no write in between. It does not record writes to a block device, or a second write within one kernel clock tick (a
// few milliseconds). A change of mode, owner or link count changes the stamp.
type Stamp struct {
	Device   uint64
	Inode    uint64
	Size     int64     // in bytes; 0 for a block device
	Modified time.Time // mtime, in UTC
	Changed  time.Time // ctime, in UTC; zero if the file system does not record it
}

// Watch records the stamp of the image at path. Like Open, it returns ErrNotRegular for unsupported file types.
func Watch(path string) (*Guard, error) {
	s, err := stampAt(path)
	if err != nil {
		return nil, fmt.Errorf("watch image %s: %w", path, err)
	}
	return &Guard{path: path, stamp: s}, nil
}

// Stamp returns the stamp that Watch recorded.
func (g *Guard) Stamp() Stamp { return g.stamp }

// Path returns the name under which the file is watched.
func (g *Guard) Path() string { return g.path }

// Check returns ErrChanged if the file at path was replaced, or its size or times have changed.
func (g *Guard) Check() error {
	now, err := stampAt(g.path)
	if err == nil {
		err = g.stamp.compare(now)
	}
	switch {
	case os.IsNotExist(err):
		return fmt.Errorf("image %s: %w: %w", g.path, ErrChanged, err)
	case err != nil:
		return fmt.Errorf("image %s: %w", g.path, err)
	}
	return nil
}

func stampAt(path string) (Stamp, error) {
	fi, err := os.Stat(path)
	if err != nil {
		return Stamp{}, err
	}
	if err := checkKind(fi); err != nil {
		return Stamp{}, err
	}
	id, err := hostfs.Identify(path, fi)
	if err != nil {
		return Stamp{}, err
	}
	return Stamp{Device: id.Device, Inode: id.Inode, Size: fi.Size(), Modified: fi.ModTime().UTC(), Changed: id.Changed}, nil
}

// compare returns an ErrChanged that names the first field in which now differs from s, or nil if they are equal.
func (s Stamp) compare(now Stamp) error {
	clock := func(t time.Time) string { return t.Format(time.RFC3339Nano) }
	switch {
	case now.Device != s.Device || now.Inode != s.Inode:
		return refuse(ErrChanged, "device %d, inode %d: were %d, %d", now.Device, now.Inode, s.Device, s.Inode)
	case now.Size != s.Size:
		return refuse(ErrChanged, "size %d: was %d", now.Size, s.Size)
	case !now.Modified.Equal(s.Modified):
		return refuse(ErrChanged, "modification time %s: was %s", clock(now.Modified), clock(s.Modified))
	case !now.Changed.Equal(s.Changed):
		return refuse(ErrChanged, "change time %s: was %s", clock(now.Changed), clock(s.Changed))
	}
	return nil
}
