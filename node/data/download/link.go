package download

import (
	"context"
	"io"
	"strings"
	"time"

	"loggia/api/links"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// Disk is a stored disk that is read at random. It ends with the context it was opened with.
type Disk struct {
	*replica
	ctx    context.Context
	root   manifest.Root
	random *repository.Random // nil if the local manifest is unreadable
}

// Size returns the length in bytes.
func (d *Disk) Size() int64 { return d.root.Length }

// ReadAt implements io.ReaderAt.
func (d *Disk) ReadAt(p []byte, off int64) (int, error) {
	if d.random != nil {
		if n, err := d.random.ReadAt(p, off); !repository.Unreadable(err) {
			return n, err
		}
	}
	return d.readAt(d.ctx, d.root, p, off)
}

// Close gives up what reading holds.
func (d *Disk) Close() error {
	d.release()
	return nil
}

// Disk opens a disk of which this region has a whole copy.
func (r *Reader) Disk(ctx context.Context, id gallery.DiskID) (*Disk, error) {
	row := r.o.State().Disk(id)
	if row == nil {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound, Op: "read disk", Resource: string(id)}
	}
	local, err := r.openReplica(ctx, row, true)
	if err != nil {
		return nil, err
	}
	d := &Disk{ctx: ctx, replica: local}
	if d.root, err = manifest.Open(ctx, local, row.Root); err == nil && local.view != nil {
		if d.random, err = local.view.Random(ctx, row.Root); repository.Unreadable(err) {
			err = nil
		}
	}
	if err != nil {
		local.release()
		return nil, damaged(err)
	}
	return d, nil
}

// Links opens what links to snapshots lead to.
type Links struct {
	Reader *Reader
	Now    func() time.Time
}

var _ links.Disks = Links{}

// Open implements links.Disks. The snapshot must still grant the access, so that a link can be taken back.
func (l Links) Open(ctx context.Context, ref gallery.SnapshotRef, access gallery.AccessID, raw bool) (links.File, error) {
	if _, err := l.Reader.o.Settle(ctx); err != nil {
		return links.File{}, err
	}
	s := l.Reader.o.State().Snapshot(ref)
	if s == nil || s.Disk == "" || !s.Granted(access, l.Now()) {
		return links.File{}, &gallery.Error{Kind: gallery.ErrNotFound, Op: "open SAS URL", Message: "the URL is invalid, expired or revoked"}
	}
	disk, err := l.Reader.Disk(ctx, s.Disk)
	if kind := gallery.KindOf(err); kind == gallery.ErrNotFound {
		return links.File{}, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "open SAS URL", Resource: string(s.Ref.Name), Message: "this region has no replica; use region " + string(s.Location)}
	}
	if err != nil {
		return links.File{}, err
	}
	root := l.Reader.o.State().Disk(s.Disk).Root
	f := links.File{ReaderAt: disk, Size: disk.Size(), Name: string(s.Ref.Name) + ".raw", ETag: root.String() + ".raw", Made: s.Created, Release: disk.release}
	if raw {
		return f, nil
	}
	vhd, err := diskformat.NewFixedVHD(disk, disk.Size(), [16]byte(root[:16]), s.Created)
	if err != nil {
		disk.release()
		return links.File{}, err
	}
	f.ReaderAt, f.Size = io.ReaderAt(vhd), vhd.Size()
	f.Name, f.ETag = strings.TrimSuffix(f.Name, ".raw")+".vhd", root.String()+".vhd"
	return f, nil
}
