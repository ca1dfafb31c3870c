package rescue

import (
	"bytes"
	"context"

	"loggia/transfer/bundle"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/pull"
	"loggia/transfer/repository"
)

// How many parts of a disk an import reads at once. More than maxReads would evict each other from the cache.
const nearReads, maxReads = 4, 16

// Disk is a disk that is read from the stores. Its read methods search every store for each chunk, so they work around
// damage in one store.
type Disk struct {
	*bundle.Disk
	chunks *chunks
}

// Frames returns a faster source for pulling the disk. It reads adjacent frames in one request, and skips damaged frames.
func (d *Disk) Frames() pull.Direct { return storedFrames{d.chunks} }

// ConcurrentReads returns how many concurrent reads it takes to saturate the network link to the first store.
func (d *Disk) ConcurrentReads() int {
	if len(d.chunks.repos) == 0 {
		return nearReads
	}
	return min(maxReads, d.chunks.repos[0].reader.ReadPath().Allowed(nearReads))
}

type storedFrames struct{ chunks *chunks }

// Fetch implements pull.Direct.
func (s storedFrames) Fetch(ctx context.Context, want []pull.Want, fn func(stored []byte, refs []chunk.Ref) error) error {
	var ids []chunk.ID
	for _, w := range want {
		ids = append(ids, w.IDs...)
	}
	return s.chunks.readFrames(ctx, ids, func(_ *repo, stored []byte, refs []chunk.Ref) error { return fn(stored, refs) })
}

// prefetch reads chunks in bulk with readFrames, and caches the intact ones. It ignores failures, because a later call
// of read searches all stores for each remaining chunk and reports the error.
func (c *chunks) prefetch(ctx context.Context, refs []chunk.Ref) {
	var ids []chunk.ID
	for _, ref := range refs {
		if _, ok := c.cache.get(ref.ID); !ok {
			ids = append(ids, ref.ID)
		}
	}
	_ = c.readFrames(ctx, ids, func(in *repo, stored []byte, refs []chunk.Ref) error {
		plain, err := frame.Decode(nil, stored, in.reader.Decoder)
		if err != nil {
			return nil
		}
		for i, data := range chunk.Verified(plain, refs, nil) {
			if data != nil {
				c.cache.add(refs[i].ID, bytes.Clone(data))
			}
		}
		return nil
	})
}

// useFrame receives a frame that is decrypted, but not verified.
type useFrame func(in *repo, stored []byte, refs []chunk.Ref) error

// readFrames reads each chunk from the first repository whose segments list it. It leaves out what it cannot read, and
// returns only fn's error.
func (c *chunks) readFrames(ctx context.Context, ids []chunk.ID, fn useFrame) error {
	for _, in := range c.repos {
		if len(ids) == 0 || ctx.Err() != nil {
			break
		}
		if c.failure(in) != nil {
			continue
		}
		var locs []index.Location
		locs, ids = in.locate(ids)
		var own error
		err := in.readFrames(ctx, locs, func(stored []byte, refs []chunk.Ref) error {
			own = fn(in, stored, refs)
			return own
		})
		if own != nil {
			return own
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		onlyOneObject := in.reader.ObjectFault(ctx, err) || in.noteDenial(ctx, err)
		if !onlyOneObject {
			c.markFailed(in, err)
		}
	}
	return nil
}

// locate returns the location of each chunk that the repository's segments list. absent has the remaining chunks.
func (r *repo) locate(ids []chunk.ID) (locs []index.Location, absent []chunk.ID) {
	view, err := r.parts[0]()
	if err != nil {
		return nil, ids
	}
	for _, id := range ids {
		if loc, found, err := view.Lookup(id); err == nil && found && loc.FrameStored <= maxStoredFrame {
			locs = append(locs, loc)
		} else {
			absent = append(absent, id)
		}
	}
	return locs, absent
}

func (r *repo) readFrames(ctx context.Context, locs []index.Location, fn func(stored []byte, refs []chunk.Ref) error) error {
	key, err := r.reader.DataKey(ctx)
	if err != nil {
		return err
	}
	unchecked := repository.ReadOptions{Unchecked: func(index.Location) bool { return true }}
	return r.reader.ReadFrames(ctx, locs, unchecked, func(loc index.Location, stored, _ []byte) error {
		refs, err := loc.Chunks()
		if err != nil {
			return nil
		}
		if key == nil {
			return fn(stored, refs)
		}
		var own error
		_ = key.Unseal(stored, func(decrypted []byte) error { // a frame that fails is left out
			own = fn(decrypted, refs)
			return nil
		})
		return own
	})
}
