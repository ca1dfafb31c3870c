package download

import (
	"context"
	"fmt"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"loggia/api/chunks"
	"loggia/api/fileserver"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/transfer/manifest"
)

// maxLayouts is the number of qcow2 layouts in memory. Each takes about 256 KiB plus 5 KiB per GiB of data.
const maxLayouts = 32

// shareDistances determines how far apart two downloads can be and still share cached frames: the size of the cache
// divided by this value. The cache holds frames in both stored and decoded form, often for several groups of readers.
const shareDistances = 8

// Files opens the disks of versions as raw, qcow2 or VHD files, with the same bytes that a pull writes.
type Files struct {
	reader  *Reader
	layouts *lru.Cache[gallery.DiskID, *diskformat.QCOW2Outline]
}

// NewFiles returns the files of a Reader's region.
func NewFiles(r *Reader) *Files {
	layouts, _ := lru.New[gallery.DiskID, *diskformat.QCOW2Outline](maxLayouts) // fails only for a size below 1
	return &Files{reader: r, layouts: layouts}
}

// Resolve finds a disk of a version by the names of a /v1 request.
func (fs *Files) Resolve(ctx context.Context, d chunks.Version, format string) (fileserver.Source, error) {
	local, err := fs.reader.open(ctx, d)
	if err != nil {
		return fileserver.Source{}, asOutage(err)
	}
	if local.version.Ref.Kind == gallery.ArtifactApplication && diskformat.Output(format) != diskformat.OutputRaw {
		return fileserver.Source{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "file", Message: "must end in .raw for an application"}
	}
	number := local.version.Ref.Version.String()
	modified := local.version.Created
	if d.Number != number {
		modified = time.Time{} // an alias can move back to an older version
	}
	source := fs.source(local, diskformat.Output(format), modified)
	d.Number = number // pins "latest"
	source.Check = func() error {
		_, current, err := fs.reader.find(ctx, d, 0)
		if err == nil && current.ID != local.disk.ID {
			return &gallery.Error{Kind: gallery.ErrUnavailable, Message: "the version was replaced; start the download again"}
		}
		return err
	}
	return source, nil
}

// Source implements fileserver.Versions.
func (fs *Files) Source(ctx context.Context, version *gallery.ImageVersion, lun int, format fileserver.Format,
	hints chunks.Hints) (fileserver.Source, error) {
	var disk *gallery.Disk
	if at := slices.IndexFunc(version.Disks, func(d gallery.VersionDisk) bool { return d.LUN == lun }); at >= 0 {
		disk = fs.reader.o.State.View().Disk(version.Disks[at].Disk)
	}
	if disk == nil {
		return fileserver.Source{}, &gallery.Error{Kind: gallery.ErrNotFound,
			Message: fmt.Sprintf("version %s has no disk at LUN %d", version.Ref.Version, lun)}
	}
	local, err := fs.reader.readable(ctx, disk, hints)
	if err != nil {
		return fileserver.Source{}, asOutage(err)
	}
	local.version = version
	return fs.source(local, diskformat.Output(format), version.Created), nil
}

func (fs *Files) source(local *replicaSet, format diskformat.Output, modified time.Time) fileserver.Source {
	version := local.version
	source := fileserver.Source{Type: "Microsoft.Compute/galleries/images/versions", ID: version.Scope()}
	if version.Ref.Kind == gallery.ArtifactApplication {
		source.Type = "Microsoft.Compute/galleries/applications/versions"
	}
	if sub := fs.reader.o.State.View().Subscription(version.Ref.Subscription); sub != nil {
		source.Tenant = sub.Tenant
	}
	source.Open = func(ctx context.Context) (fileserver.File, error) {
		f, err := fs.open(ctx, local, format, version.Created)
		f.Modified = modified
		if format == diskformat.OutputVHD {
			f.ETag += fmt.Sprint(".", version.Created.Unix()) // the footer has this time
		}
		return f, err
	}
	return source
}

// open presents a disk as a file. created goes into the footer of a VHD.
func (fs *Files) open(ctx context.Context, local *replicaSet, format diskformat.Output, created time.Time) (fileserver.File, error) {
	if err := local.checkIntact(); err != nil {
		return fileserver.File{}, asOutage(err)
	}
	root, err := manifest.Open(ctx, local, local.disk.Root)
	if err != nil {
		return fileserver.File{}, asOutage(damaged(err))
	}

	d := &Disk{ctx: ctx, replicaSet: local, root: root}
	f := fileserver.File{
		Disk:          d.disk.ID,
		ETag:          d.disk.Root.String() + "." + string(format),
		Extents:       d.extents,
		ShareDistance: fs.reader.cache.limit / shareDistances,
	}

	file := &fileReader{disk: d, size: d.Size(), format: d, identity: fmt.Sprint(f.ETag, " ", created.Unix())}
	file.locate = func(off int64) (int64, int64, error) {
		if off < d.Size() {
			return off, d.Size() - off, nil
		}
		return -1, file.size - off, nil
	}

	switch format {
	case diskformat.OutputVHD:
		vhd, err := diskformat.NewFixedVHD(d, d.Size(), [16]byte(d.disk.Root[:16]), created)
		if err != nil {
			return f, asOutage(damaged(err))
		}
		file.format, file.size = vhd, vhd.Size()
	case diskformat.OutputQCOW2:
		layout, err := fs.layout(d)
		if err != nil {
			return f, asOutage(damaged(err))
		}
		file.format = layout.Reader(d, d.extents)
		file.size = layout.Size()
		file.locate = func(off int64) (int64, int64, error) { return layout.Locate(off, d.extents) }
		f.Extents = nil
	}

	f.ReaderAt = file
	f.ReadFrames = file.readFrames
	f.Size = file.size
	return f, nil
}

// extents lists the parts of a range that are not holes. Bytes past the disk's end, a VHD's footer, count as data.
func (d *Disk) extents(offset, length int64, add func(offset, length int64) error) error {
	start, end := min(offset, d.Size()), min(offset+length, d.Size())
	err := manifest.DataRanges(d.ctx, d, d.root, start, end-start, add)
	if footer := max(offset, end); err == nil && footer < offset+length {
		return add(footer, offset+length-footer)
	}
	return err
}

func (fs *Files) layout(d *Disk) (*diskformat.QCOW2Outline, error) {
	if layout, ok := fs.layouts.Get(d.disk.ID); ok {
		return layout, nil
	}
	layout, err := diskformat.NewQCOW2Outline(d.Size(), d.qcow2Amounts)
	if err == nil {
		fs.layouts.Add(d.disk.ID, layout)
	}
	return layout, err
}

// qcow2Amounts lists the amounts for diskformat.NewQCOW2Outline. With the usual parameters, holes consist of whole
// clusters. The data bytes of a span then give its number of clusters, and no leaf is read.
func (d *Disk) qcow2Amounts(add func(at, n int64) error) error {
	span := d.root.Shape().Span
	if d.root.Params.HoleBlock%diskformat.QCOW2Cluster != 0 || diskformat.QCOW2TableRange%span != 0 {
		return d.extents(0, d.Size(), add)
	}
	return manifest.Refs(d.ctx, d, d.root, func(ref manifest.SpanRef) error { return add(ref.Span*span, ref.Bytes) })
}
