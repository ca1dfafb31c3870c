package download

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"loggia/api/chunks"
	"loggia/gallery"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// Disk gives random access to a stored disk. It is usable until the context that it was opened with ends.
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

func (d *Disk) Size() int64 { return d.root.Length }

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
		d.window = slices.Grow(d.window[:0], n)
		d.windowAt = off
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

// Disk opens a disk that has a complete replica in this region.
func (r *Reader) Disk(ctx context.Context, id gallery.DiskID) (*Disk, error) {
	row := r.o.State.View().Disk(id)
	if row == nil {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound, Op: "read disk", Resource: string(id)}
	}
	local, err := r.readable(ctx, row, chunks.Hints{})
	if err != nil {
		return nil, err
	}
	d := &Disk{ctx: ctx, replicaSet: local}
	if d.root, err = manifest.Open(ctx, local, row.Root); err != nil {
		return nil, damaged(err)
	}
	return d, nil
}
