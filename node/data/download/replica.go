package download

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"loggia/fsm/state"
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
	view   *stores.OpenView // nil if the index is unreadable
	// segments are those of the view. A repair changes them.
	segments []gallery.Segment

	// storeDown means that view is nil because the store is unavailable, and not because anything is known to be damaged.
	storeDown bool
	// indexFault means that the store is unavailable only because of this node's copy of the index.
	indexFault bool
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
	view, err := r.o.Repos.OpenForReading(ctx, repo)
	if repository.Unreadable(err) {
		r.o.Damage.Add(row, nil, nil)
	} else if err != nil {
		return nil, err
	}
	return &replica{reader: r, disk: disk, row: row, view: view, segments: repo.Segments}, nil
}

// openComplete opens a complete replica with a readable index. It skips the stores that are down, unless tryDown is set.
func (r *Reader) openComplete(ctx context.Context, disk *gallery.Disk, tryDown bool) (*replica, error) {
	candidates, _ := (&replicaSet{reader: r, disk: disk}).candidates() // if there are none, fail at once
	var err error
	for _, c := range candidates {
		if !c.row.Whole() {
			continue
		}
		if down := r.o.Repos.Down(c.row.Store); down != nil && !tryDown {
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

// onlyInDownStores reports whether a request for a disk has no other choice than to wait for a failing store. Only then
// should it wait for the base of a delta.
func (r *Reader) onlyInDownStores(disk *gallery.Disk) bool {
	candidates, _ := (&replicaSet{reader: r, disk: disk}).candidates()
	v := r.o.State.View()
	isUp := func(c candidate) bool {
		return v.Standing(c.row).In(state.Intact) && r.o.Repos.Down(c.row.Store) == nil
	}
	return !slices.ContainsFunc(candidates, isUp) && !r.readableElsewhere(disk)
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
func (c *replica) Node(ctx context.Context, id chunk.ID) (node []byte, err error) {
	waitErr := c.untilRepaired(ctx, func(c *replica) bool {
		node, err = c.readNode(ctx, id)
		return repository.Unreadable(err)
	})
	return node, cmp.Or(waitErr, err)
}

func (c *replica) readNode(ctx context.Context, id chunk.ID) ([]byte, error) {
	cause := errNoIndex
	if c.view != nil {
		var node []byte
		node, cause = c.view.Node(ctx, id)
		if !repository.Unreadable(cause) {
			return node, cause
		}
	}
	if !c.storeDown {
		c.reader.o.Damage.Add(c.row, c.view, []chunk.ID{id})
	}
	remote, err := c.loadRemote(ctx, []chunk.ID{id}, nil)
	if err != nil {
		return nil, err
	}
	var node []byte
	if found, ok := remote.chunks[id]; ok {
		f := newFallback(frame.WithKey(c.reader.o.Serve.Decoder, remote.key), []chunk.ID{id})
		f.use = func(_ chunk.ID, data []byte) error {
			node, cause = slices.Clone(data), nil
			return nil
		}
		f.extract(found.bytes, found.refs)
	}
	return node, cause
}

// frameRead is a request to a replica for frames.
type frameRead struct {
	want   []chunk.ID
	ahead  func() []chunk.ID // lists the chunks that will probably be wanted next; may be nil
	cached bool              // read the replica's own store through the cache
	held   *heldFrames       // see cachedView
}

// sendFrames writes frames with the wanted chunks, and the ids of those that no replica can supply.
func (c *replica) sendFrames(ctx context.Context, q frameRead, o serve.Options, w serve.FrameWriter) (err error) {
	waitErr := c.untilRepaired(ctx, func(c *replica) bool {
		q.want, err = c.sendIntactFrames(ctx, q, o, w)
		return err == nil && len(q.want) > 0
	})
	if err = cmp.Or(waitErr, err); err != nil || len(q.want) == 0 {
		return err
	}
	return w.Missing(q.want)
}

// sendIntactFrames writes frames with the wanted chunks, and returns those that no replica can supply.
func (c *replica) sendIntactFrames(ctx context.Context, q frameRead, o serve.Options,
	w serve.FrameWriter) (missing []chunk.ID, err error) {
	want := q.want
	var ahead []chunk.ID
	if c.view != nil {
		var from serve.Holding = c.view.View
		if q.cached {
			from = cachedView{View: c.view.View, reader: c.reader, row: c.row, held: q.held}
		}
		if want, err = serve.Frames(ctx, from, want, o, framesOnly{w}); err != nil || len(want) == 0 {
			return nil, err
		}
	} else if q.ahead != nil {
		ahead = q.ahead()
	}

	if !c.storeDown {
		c.reader.o.Damage.Add(c.row, c.view, want)
	}

	// Small groups reach the client early on a slow link. Without a cache to prefetch into, each costs a round trip.
	group := max(2*batchChunks, firstPrefetch-c.reader.remote.mostPrefetch)
	all := slices.Concat(want, ahead)
	out := &recordingWriter{next: w}
	for at := 0; at < len(want); at += group {
		end := min(len(want), at+group)
		ids := out.unsent(want[at:end])
		out.sent = nil
		if len(ids) == 0 {
			continue
		}
		remote, err := c.loadRemote(ctx, ids, all[end:])
		if err != nil {
			return nil, err
		}
		// Send the last frame whole if the rest of it is wanted next.
		for next := end; next < min(len(all), end+group) && remote.has(all[next]); next++ {
			ids = append(ids, all[next])
		}
		lost, err := serve.Frames(ctx, remote, ids, o, framesOnly{out})
		if err != nil {
			return nil, err
		}
		missing = append(missing, lost...)
	}
	return missing, nil
}

// framesOnly is a serve.FrameWriter that passes frames on, but drops the list of missing chunks.
type framesOnly struct{ serve.FrameWriter }

// Missing implements serve.FrameWriter.
func (framesOnly) Missing([]chunk.ID) error { return nil }
