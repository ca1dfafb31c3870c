package download

import (
	"cmp"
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

// replica is an open replica of this node. When its methods find corrupt or missing data, they queue a repair and read
// that data from other replicas.
type replica struct {
	reader *Reader
	disk   *gallery.Disk
	row    *gallery.Replica
	view   *stores.Lease // nil if the index is unreadable

	// storeDown means that view is nil because the store is unavailable, and not because anything is known to be damaged.
	storeDown bool
}

func (c *replica) release() {
	if c.view != nil {
		c.view.Release()
	}
}

// openReplica opens a replica. If its index is unreadable, it queues a repair and returns a replica without a view.
func (r *Reader) openReplica(ctx context.Context, disk *gallery.Disk, row *gallery.Replica) (*replica, error) {
	repo := r.o.State.View().Repository(row.Repository())
	if repo == nil {
		return nil, r.noReplica(disk)
	}
	view, err := r.o.Repos.Open(ctx, repo)
	if repository.Unreadable(err) {
		r.o.Damage.Add(row, nil, nil)
	} else if err != nil {
		return nil, err
	}
	return &replica{reader: r, disk: disk, row: row, view: view}, nil
}

// openComplete opens a complete replica with a readable index, for another node.
func (r *Reader) openComplete(ctx context.Context, disk *gallery.Disk) (*replica, error) {
	candidates, _ := (&replicaSet{reader: r, disk: disk}).candidates() // if there are none, fail at once
	var err error
	for _, c := range candidates {
		if !c.row.Whole() {
			continue
		}
		// The caller should not wait for a failing store, unless it has no other choice.
		if down := r.o.Repos.Down(c.row.Store); down != nil && r.readableElsewhere(disk) {
			err = down
			continue
		}
		var local *replica
		if local, err = r.openReplica(ctx, disk, c.row); err == nil && local.view != nil {
			return local, nil
		}
		err = cmp.Or(err, errNoIndex)
	}
	return nil, cmp.Or(damaged(err), r.noReplica(disk))
}

func (r *Reader) noReplica(disk *gallery.Disk) error {
	return &gallery.Error{
		Kind:     gallery.ErrNotFound,
		Op:       "read disk",
		Resource: string(disk.ID),
		Message:  "region " + string(r.o.Region) + " has no complete replica; use a region whose state is Completed",
	}
}

// Node implements manifest.Getter.
func (c *replica) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	cause := errNoIndex
	if c.view != nil {
		var node []byte
		node, cause = c.view.Node(ctx, id)
		if !repository.Unreadable(cause) {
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
func (c *replica) sendFrames(ctx context.Context, want []chunk.ID, cached bool, o serve.Options, w serve.FrameWriter) (err error) {
	if c.view != nil {
		var from serve.Holding = c.view.View
		if cached {
			from = cachedView{c.view.View, c.reader, c.row}
		}
		if want, err = serve.Frames(ctx, from, want, o, framesOnly{w}); err != nil || len(want) == 0 {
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

// framesOnly is a serve.FrameWriter that passes frames on, but drops the list of missing chunks.
type framesOnly struct{ serve.FrameWriter }

// Missing implements serve.FrameWriter.
func (framesOnly) Missing([]chunk.ID) error { return nil }
