package download

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"loggia/api/data"
	"loggia/api/files"
	"loggia/api/links"
	"loggia/diskformat"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// Disk is a stored disk that is read at random. It ends with the context it was opened with.
type Disk struct {
	*replicaSet
	ctx  context.Context
	root manifest.Root

	mu       sync.Mutex
	window   []byte // read ahead for small reads
	windowAt int64
}

// windowBytes is the smallest read from a replica. Smaller ones would decompress each frame many times.
const windowBytes = 1 << 20

// Size returns the length in bytes.
func (d *Disk) Size() int64 { return d.root.Length }

// ReadAt implements io.ReaderAt.
func (d *Disk) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("read disk at %d: negative offset", off)
	}
	end := off + int64(len(p))
	if len(p) >= windowBytes/2 || off >= d.Size() || end > d.Size() {
		return d.readAt(d.ctx, d.root, p, off)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if off < d.windowAt || end > d.windowAt+int64(len(d.window)) {
		n := int(min(windowBytes, d.Size()-off))
		d.window, d.windowAt = slices.Grow(d.window[:0], n), off
		if _, err := d.readAt(d.ctx, d.root, d.window[:n], off); repository.Unreadable(err) {
			return d.readAt(d.ctx, d.root, p, off) // the damage may be outside p
		} else if err != nil {
			return 0, err
		}
		d.window = d.window[:n]
	}
	return copy(p, d.window[off-d.windowAt:]), nil
}

// Close frees the read-ahead buffer.
func (d *Disk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.window = nil
	return nil
}

// Disk opens a disk of which this region has a whole copy.
func (r *Reader) Disk(ctx context.Context, id gallery.DiskID) (*Disk, error) {
	row := r.o.State().Disk(id)
	if row == nil {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound, Op: "read disk", Resource: string(id)}
	}
	local, err := r.readable(ctx, row, data.Hints{})
	if err != nil {
		return nil, err
	}
	d := &Disk{ctx: ctx, replicaSet: local}
	if d.root, err = manifest.Open(ctx, local, row.Root); err != nil {
		return nil, damaged(err)
	}
	return d, nil
}

// Links opens what links to snapshots lead to.
type Links struct {
	Files *Files
	Now   func() time.Time
	// Allowed checks an action of the caller at a scope.
	Allowed func(ctx context.Context, action, scope, named string) error
}

var _ links.Disks = Links{}

// Resolve implements links.Disks. The snapshot must still grant the access, so that a URL can be revoked.
func (l Links) Resolve(ctx context.Context, ref gallery.SnapshotRef, access gallery.AccessID, raw bool) (files.Source, error) {
	r := l.Files.reader
	if _, err := r.o.Settle(ctx); err != nil {
		return files.Source{}, err
	}
	v := r.o.State()
	s := v.Snapshot(ref)
	if s == nil || s.Disk == "" || v.Disk(s.Disk) == nil || !s.Granted(access, l.Now()) {
		return files.Source{}, errNotGranted()
	}
	if err := l.Authorize(ctx, s); err != nil {
		return files.Source{}, err
	}
	if err := state.CheckDownloads(v); err != nil {
		return files.Source{}, err
	}
	if err := v.ExportWithheld(s); err != nil {
		return files.Source{}, err
	}
	local, err := r.readable(ctx, v.Disk(s.Disk), data.Hints{})
	if gallery.KindOf(err) == gallery.ErrNotFound {
		err = &gallery.Error{Kind: gallery.ErrUnavailable, Op: "open SAS URL", Resource: string(s.Ref.Name),
			Message: "this region has no replica; use region " + string(s.Location)}
	}
	if err != nil {
		return files.Source{}, err
	}
	format := diskformat.OutputVHD
	if raw {
		format = diskformat.OutputRaw
	}
	return files.Source{Type: ref.Kind.Type(), ID: ref.Scope(), Tenant: s.Tenant,
		Check: func() error { return l.checkRevoked(s, access) },
		Open: func(ctx context.Context) (files.File, error) {
			f, err := l.Files.open(ctx, local, format, s.Created)
			f.Name, f.Modified = string(s.Ref.Name)+"."+string(format), s.Created
			f.ReadFrames = nil // Azure's clients rely on Content-Length
			return f, err
		}}, nil
}
