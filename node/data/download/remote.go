package download

import (
	"context"
	"slices"
	"time"

	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
)

// remoteFlight is a chunk that is being fetched from another replica. All readers that need it wait for one fetch.
type remoteFlight struct {
	done chan struct{}
	// Set before done is closed.
	result    loadedFrame // zero if no replica has supplied the chunk
	abandoned bool        // the fetch has not begun, so another reader must start it
}

// flightKey includes the replica that lacks the chunk, because that determines the sources.
type flightKey struct {
	replica gallery.ReplicaKey
	chunk   chunk.ID
}

// loadRemote returns frames from other replicas for chunks that this one cannot supply, by way of the read cache. The
// result lacks the chunks that none has. If a request is necessary, it also asks for the first of the chunks in ahead.
//
// If the store is down, chunks that are not found may still be intact there, so it returns errNoFallback.
func (c *replica) loadRemote(ctx context.Context, ids, ahead []chunk.ID) (*remoteView, error) {
	r := c.reader
	key, err := r.o.Repos.DataKey(ctx, c.disk.Domain) // first, so that a disabled key also stops reads from the cache
	if err != nil {
		return nil, err
	}

	view := &remoteView{key: key, chunks: map[chunk.ID]loadedFrame{}}
	for left := slices.Clone(ids); len(left) > 0; {
		cached, flights, own := r.remote.plan(c.disk.Domain, c.row.Key, left, ahead)
		if err := c.startFetch(ctx, own, key); err != nil {
			return nil, err
		}
		for _, f := range cached {
			if stored := r.cache.lookup(f.domain, f.id, f.stored); stored != nil {
				view.add(loadedFrame{f, stored})
			} else {
				r.remote.forget(f)
			}
		}
		for _, flight := range flights {
			select {
			case <-flight.done:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			if flight.result.remoteFrame != nil {
				view.add(flight.result)
			} else if c.storeDown && !flight.abandoned {
				return nil, errNoFallback
			}
		}
		left = slices.DeleteFunc(left, func(id chunk.ID) bool { return view.has(id) || flights[id] != nil && !flights[id].abandoned })
	}
	return view, nil
}

// startFetch waits for a slot, and then fetches chunks in the background. The fetch belongs to no client, so that one
// that is slow or gone does not affect the others.
func (c *replica) startFetch(ctx context.Context, own claim, key *frame.Key) error {
	r := c.reader
	if len(own.ids) == 0 {
		return nil
	}
	select {
	case r.fallbacks <- struct{}{}:
	case <-ctx.Done():
		r.remote.release(own, true)
		return ctx.Err()
	}

	f := newFallback(frame.WithKey(r.o.Serve.Decoder, key), own.ids)
	f.keep = func(stored []byte, refs []chunk.Ref) error {
		keep := func(stored []byte) error {
			arrived := newLoadedFrame(c.disk.Domain, stored, refs)
			r.cache.insert(arrived.domain, arrived.id, arrived.bytes)
			r.remote.arrived(own, arrived)
			return nil
		}
		if key != nil && !frame.IsSealed(stored) { // a source decrypts the frames of which it sends only a part
			return key.Seal(stored, keep)
		}
		return keep(stored)
	}
	failed := c.row.Key
	if v := r.o.State.View(); (c.indexFault || !r.o.Repos.Has(c.row.Store)) && v.Readable(c.row) {
		failed = gallery.ReplicaKey{} // the region's other nodes can read it
	}
	sources := r.o.Fallbacks.Holders(r.o.State.View(), c.disk, failed)
	go func() {
		defer func() { <-r.fallbacks }()
		began := time.Now()
		_, _ = f.fetchAll(r.background, sources, own.ids, fallbackStall) // the readers see which chunks have not arrived
		r.remote.adapt(time.Since(began))
		r.remote.release(own, false)
	}()
	return nil
}
