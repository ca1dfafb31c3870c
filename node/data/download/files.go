package download

import (
	"context"
	"fmt"
	"io"

	lru "github.com/hashicorp/golang-lru"

	"loggia/api/data"
	"loggia/api/files"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/transfer/manifest"
)

// maxLayouts is the number of qcow2 layouts in memory. Each takes about 256 KiB plus 2 KiB per GiB of data.
const maxLayouts = 32

// Files opens the disks of versions as raw, qcow2 or VHD files, with the same bytes that a pull writes.
type Files struct {
	reader  *Reader
	layouts *lru.Cache // gallery.DiskID -> *diskformat.QCOW2View
}

// NewFiles returns the files of a Reader's region.
func NewFiles(r *Reader) *Files {
	layouts, _ := lru.New(maxLayouts) // fails only for a size below 1
	return &Files{reader: r, layouts: layouts}
}

// unbuffered bypasses the read-ahead of a Disk. The HTTP handler knows the range and bounds its own buffers.
type unbuffered struct{ *Disk }

// ReadAt implements io.ReaderAt.
func (d unbuffered) ReadAt(p []byte, off int64) (int, error) {
	n, err := d.readAt(d.ctx, d.root, p, off)
	if err == io.EOF {
		return n, err
	}
	return n, damaged(err)
}

// Open opens a disk. The file is usable until ctx ends, and the caller closes it.
func (fs *Files) Open(ctx context.Context, d data.Version, format string) (files.File, error) {
	r := fs.reader
	local, err := r.open(ctx, d)
	if err != nil {
		return files.File{}, err
	}
	version, err := r.o.Find(ctx, r.o.State(), d.Gallery, d.Image, d.Number, r.o.Region)
	if err == nil && version.App != nil && format != string(diskformat.OutputRaw) {
		err = &gallery.Error{Kind: gallery.ErrInvalid, Field: "file", Message: "must end in .raw for an application"}
	}
	if err != nil {
		return files.File{}, err
	}
	d.Number = version.Ref.Version.String() // pins "latest"
	disk := unbuffered{&Disk{ctx: ctx, replicaSet: local}}
	f := files.File{ReaderAt: disk, Closer: disk, Size: local.disk.Size, Disk: local.disk.ID,
		ETag: local.disk.Root.String() + "." + format}
	f.Check = func() error {
		current, err := r.find(ctx, d, 0)
		if err == nil && current.ID != local.disk.ID {
			return &gallery.Error{Kind: gallery.ErrUnavailable, Message: "the version was replaced; start the download again"}
		}
		return err
	}
	if disk.root, err = manifest.Open(ctx, local, local.disk.Root); err == nil {
		err = fs.convert(&f, disk, version, diskformat.Output(format))
	}
	if err != nil {
		return files.File{}, damaged(err)
	}
	return f, nil
}

func (fs *Files) convert(f *files.File, d unbuffered, version *gallery.ImageVersion, format diskformat.Output) error {
	switch format {
	case diskformat.OutputVHD:
		vhd, err := diskformat.NewFixedVHD(d, d.Size(), [16]byte(d.disk.Root[:16]), version.Created)
		if err != nil {
			return err
		}
		f.ReaderAt, f.Size = vhd, vhd.Size()
		f.ETag += fmt.Sprint(".", version.Created.Unix()) // the footer has this time
	case diskformat.OutputQCOW2:
		view, err := fs.layout(d)
		if err != nil {
			return err
		}
		f.ReaderAt, f.Size = view.Reader(d), view.Size()
	default:
		f.SHA256 = d.disk.FlatSHA256
	}
	return nil
}

func (fs *Files) layout(d unbuffered) (*diskformat.QCOW2View, error) {
	if view, ok := fs.layouts.Get(d.disk.ID); ok {
		return view.(*diskformat.QCOW2View), nil
	}
	view, err := diskformat.NewQCOW2View(d.Size(), func(add func(at, n int64) error) error {
		return manifest.Extents(d.ctx, d, d.root, 0, d.Size(), func(x manifest.Extent) error {
			if x.Entry.Hole() {
				return nil
			}
			return add(x.Offset, x.Length)
		})
	})
	if err == nil {
		fs.layouts.Add(d.disk.ID, view)
	}
	return view, err
}
