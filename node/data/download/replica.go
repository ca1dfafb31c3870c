package download

import (
	"context"
	"fmt"
	"slices"

	"loggia/gallery"
	"loggia/node/data/stores"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
)

var errNoIndex = fmt.Errorf("%w: the repository's index is unreadable", repository.ErrDamaged)

// replica is an open replica of this node. Its methods report what is corrupt or missing for repair and
// read that from other replicas.
type replica struct {
	reader *Reader
	disk   *gallery.Disk
	row    *gallery.Replica
	view   *stores.Lease // nil if the index is unreadable
}

func (c *replica) release() {
	if c.view != nil {
		c.view.Release()
	}
}

// openReplica opens this node's best replica of a disk. With degraded, it also accepts one that is under repair or
// has no readable index.
func (r *Reader) openReplica(ctx context.Context, disk *gallery.Disk, degraded bool) (*replica, error) {
	v := r.o.State()
	rows := v.ReplicasOfDisk(disk.ID)
	repairable := degraded && slices.ContainsFunc(rows, (*gallery.Replica).Whole)
	rank := func(row *gallery.Replica) int {
		switch {
		case !v.Readable(row):
			return 3
		case !row.Whole():
			return 2
		case row.Reason == gallery.ReasonDamaged:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(rows, func(a, b *gallery.Replica) int { return rank(a) - rank(b) })

	why := "region " + string(r.o.Region) + " has no complete replica"
	var indexless *replica
	var failure error
	for _, row := range rows {
		if row.Key.Region != r.o.Region || !row.Whole() && !(repairable && row.Remains()) {
			continue
		}
		if !r.o.Depot.Has(row.Store) {
			if _, fault := v.ReplicaFault(row); fault != "" {
				why = fault
			}
			continue
		}
		view, err := r.o.Depot.Open(ctx, v.Repository(row.Repository()))
		if err == nil {
			return &replica{reader: r, disk: disk, row: row, view: view}, nil
		}
		if failure = err; repository.Unreadable(err) {
			r.o.Damage.Add(row, nil, nil)
			indexless = &replica{reader: r, disk: disk, row: row}
		}
	}
	switch {
	case indexless != nil && degraded:
		return indexless, nil
	case failure != nil:
		return nil, damaged(failure)
	}
	return nil, &gallery.Error{Kind: gallery.ErrNotFound, Op: "read disk", Resource: string(disk.ID),
		Message: why + "; use a region whose state is Completed"}
}

// Node implements manifest.Getter.
func (c *replica) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	cause := errNoIndex
	if c.view != nil {
		var node []byte
		if node, cause = c.view.Node(ctx, id); !repository.Unreadable(cause) {
			return node, cause
		}
	}
	var node []byte
	missing, err := c.fetchElsewhere(ctx, []chunk.ID{id}, func(_ chunk.ID, data []byte) error {
		node = slices.Clone(data)
		return nil
	})
	if err == nil && len(missing) > 0 {
		err = cause
	}
	return node, err
}

// sendFrames writes frames with the wanted chunks, and the ids of those that no replica can supply.
func (c *replica) sendFrames(ctx context.Context, want []chunk.ID, o serve.Options, w serve.FrameWriter) (err error) {
	if c.view != nil {
		if want, err = serve.Frames(ctx, c.view.View, want, o, framesOnly{w}); err != nil || len(want) == 0 {
			return err
		}
	}
	// Each chunk gets its own frame: the source's frames may hold chunks that the client is not allowed to read.
	var stored []byte
	want, err = c.fetchElsewhere(ctx, want, func(id chunk.ID, data []byte) (err error) {
		if stored, _, err = frame.Encode(stored[:0], data, o.Encoder); err != nil {
			return err
		}
		return w.Frame([]chunk.Ref{{ID: id, Length: uint32(len(data))}}, stored)
	})
	if err != nil || len(want) == 0 {
		return err
	}
	return w.Missing(want)
}

// framesOnly suppresses the record of missing chunks.
type framesOnly struct{ serve.FrameWriter }

// Missing implements serve.FrameWriter.
func (framesOnly) Missing([]chunk.ID) error { return nil }
