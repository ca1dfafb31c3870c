// Package localimage opens the disks in local files and pipes, and caches the chunk lists of those it has read.
package localimage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"loggia/diskformat"
	"loggia/internal/budget"
	"loggia/internal/hostfs"
	"loggia/internal/userdir"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/image"
	"loggia/transfer/known"
	"loggia/transfer/pull"
)

// Stdin is the file name of standard input.
const Stdin = "-"

// Disk is a local disk that knows whether its files have changed since they were opened.
type Disk struct {
	diskformat.Disk
	guard   *diskformat.Guard   // nil for a pipe
	extents []*diskformat.Guard // of a flat or split VMDK
	Image   *image.Image        // nil for an application package
	Member  string              // name in an archive
	asIs    bool
}

// Check fails if a file changed while it was read.
func (d Disk) Check() (err error) {
	if d.guard != nil {
		err = d.guard.Check()
	}
	for _, extent := range d.extents {
		err = errors.Join(err, extent.Check())
	}
	return err
}

// Close closes all disks of the image.
func (d Disk) Close() error {
	if d.Image != nil {
		return d.Image.Close()
	}
	return d.Disk.Close()
}

// Stamp identifies the file. Its size is 0 for a pipe or device, whose content cannot be identified.
func (d Disk) Stamp() diskformat.Stamp {
	if d.guard == nil {
		return diskformat.Stamp{}
	}
	return d.guard.Stamp()
}

// Variant distinguishes the disks that one unchanged file can yield. It is empty for a plain image.
func (d Disk) Variant() string {
	s := d.Member
	if d.asIs {
		s += "\nas-is"
	}
	for _, extent := range d.extents {
		s += fmt.Sprint("\n", extent.Stamp())
	}
	return s
}

// CacheKey is the stamp under which the disk's chunk list is cached, if the file alone determines it.
func (d Disk) CacheKey() diskformat.Stamp {
	if d.Variant() != "" {
		return diskformat.Stamp{}
	}
	return d.Stamp()
}

// Open opens all disks of an image. The first is the OS disk. The default of o.Budget is that of the process.
func Open(ctx context.Context, path string, o image.Options) ([]Disk, error) {
	return openDisks(o, func(o image.Options) (*image.Image, error) { return loadImage(ctx, path, o) })
}

// OpenStream is Open for an image that can be read only once. It copies r to a scratch file.
func OpenStream(ctx context.Context, r io.Reader, o image.Options) ([]Disk, error) {
	return openDisks(o, func(o image.Options) (*image.Image, error) { return image.LoadStream(ctx, r, o) })
}

func openDisks(o image.Options, load func(image.Options) (*image.Image, error)) ([]Disk, error) {
	if o.Budget == nil {
		o.Budget = budget.OfProcess()
	}
	dec, err := codec.NewDecoder(o.Budget.Cores())
	if err != nil {
		return nil, err
	}
	o.Zstd = dec
	img, err := load(o)
	if errors.Is(err, image.ErrNoRoom) {
		err = fmt.Errorf("%w; set %s to a directory with more space", err, hostfs.TempDirVariable)
	}
	if err != nil {
		return nil, err
	}
	if img.Unpacked {
		runtime.GC() // lets the transfer reuse the memory of the decompressor's window
	}
	disks := make([]Disk, len(img.Disks))
	for i, d := range img.Disks {
		disks[i] = Disk{Disk: d.Disk, Image: img, Member: d.Member, asIs: o.AsIs}
		if len(img.Guards) > 0 {
			disks[i].guard = img.Guards[0]
			disks[i].extents = img.Guards[1:]
		}
	}
	return disks, nil
}

// Select returns the disk named by which ("os" or a LUN). If which is empty, there must be only one.
// It closes the image if it fails.
func Select(disks []Disk, which string) (Disk, error) {
	if len(disks) == 1 || which == "os" {
		return disks[0], nil
	}
	if n, err := strconv.Atoi(which); err == nil && n >= 0 && n < len(disks)-1 {
		return disks[n+1], nil
	}
	defer disks[0].Close()
	return Disk{}, disks[0].Image.RequireSingle()
}

// OpenBlob opens a file as raw bytes, without format detection. Check detects later changes to it.
func OpenBlob(path string) (Disk, error) {
	guard, err := diskformat.Watch(path)
	if err != nil {
		return Disk{}, fmt.Errorf("%s: %w", path, err)
	}
	d, err := diskformat.OpenBlob(path)
	if err != nil {
		return Disk{}, err
	}
	return Disk{Disk: d, guard: guard}, nil
}

func loadImage(ctx context.Context, path string, o image.Options) (*image.Image, error) {
	if info, err := os.Stat(path); path != Stdin && (err != nil || info.Mode().Type() != fs.ModeNamedPipe) {
		return image.Load(ctx, path, o)
	}
	// Opening or reading a pipe can block forever. The goroutine keeps the command interruptible.
	r, w := io.Pipe()
	defer r.Close()
	defer context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })()
	go func() { w.CloseWithError(copyPipe(w, path)) }()
	o.Name = filepath.Base(path)
	img, err := image.LoadStream(ctx, r, o)
	if err != nil {
		return nil, fmt.Errorf("open image %s: %w", path, err)
	}
	return img, nil
}

func copyPipe(w io.Writer, path string) (err error) {
	f := os.Stdin
	if path != Stdin {
		if f, err = os.Open(path); err != nil {
			return err
		}
		defer f.Close()
	}
	_, err = io.Copy(w, f)
	return err
}

// knownDisks returns the cache directory for the manifests of local images, or "" if there is none.
func knownDisks() known.Folder {
	dir, err := userdir.Cache()
	if err != nil {
		return ""
	}
	return known.Folder(filepath.Join(dir, "disks"))
}

// Remember caches the manifest of a local image in its current state. The cache is optional, so errors are ignored.
func Remember(ctx context.Context, r *known.Recorder, s diskformat.Stamp, root chunk.ID) {
	if dir := knownDisks(); dir != "" && s.Size > 0 { // changes to a device cannot be detected
		_ = r.Keep(ctx, dir, s, root)
	}
}

// RememberFile is Remember for a file that was just written.
func RememberFile(ctx context.Context, r *known.Recorder, path string, root chunk.ID) {
	if g, err := diskformat.Watch(path); err == nil {
		Remember(ctx, r, g.Stamp(), root)
	}
}

// KnownChunks returns the cached manifest of a local image, or nil if there is none.
func KnownChunks(s diskformat.Stamp) pull.KnownManifest {
	dir := knownDisks()
	if dir == "" || s.Size == 0 {
		return nil
	}
	m, err := dir.Open(s)
	if err != nil {
		return nil
	}
	return m
}
