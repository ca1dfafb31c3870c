package download

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"loggia/api/fileserver"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

const (
	// minDecoding is how many frames a node with few cores decompresses and hashes at once.
	minDecoding = 8
	// minRemembered is the size from which a cache entry remembers that a chunk was verified. Smaller chunks are hashed
	// on every read, which keeps the entry's list of verified chunks short.
	minRemembered = 4 << 10
)

// blockReader reads one block from a replica.
type blockReader struct {
	cachedView
	*block
	key *frame.Key // nil if the repository is not encrypted
}

// read fills the block from the replica. It stops at the first missing or corrupt frame.
func (r *blockReader) read(ctx context.Context) (err error) {
	if r.key, err = r.DataKey(ctx); err != nil { // first, so that a disabled key also stops reads from the cache
		return err
	}

	ids := make([]chunk.ID, len(r.extents))
	locs := make([]index.Location, len(r.extents))
	for i, x := range r.extents {
		ids[i] = x.Entry.ID
	}
	err = r.LookupAll(ids, func(i int, loc index.Location) error {
		locs[i] = loc
		return nil
	})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(locs, func(loc index.Location) bool { return loc.FrameID.IsZero() }) {
		return repository.ErrMissing
	}

	var group []*frameUse
	size := 0
	for _, use := range r.plan(locs) {
		if e := r.reader.cache.find(r.decodedKey(use)); e != nil && use.compressed == nil {
			<-e.loaded
			err = r.copyParts(use, e, true)
		} else if size+int(use.loc.FrameStored) > cacheLoadBytes {
			err = r.readGroup(ctx, group)
			group = []*frameUse{use}
			size = int(use.loc.FrameStored)
		} else {
			group = append(group, use)
			size += int(use.loc.FrameStored)
		}
		if err != nil {
			return err
		}
	}

	err = r.readGroup(ctx, group)
	slices.SortFunc(r.frames, func(a, b fileserver.Frame) int { return a.Offset - b.Offset })
	return err
}

func (r *blockReader) decodedKey(use *frameUse) frameKey {
	return frameKey{domain: r.row.Domain, frame: use.loc.FrameID, form: decoded}
}

func (r *blockReader) caches(use *frameUse) bool { return !r.alone || !use.complete() }

func (r *blockReader) readGroup(ctx context.Context, uses []*frameUse) error {
	locs := make([]index.Location, len(uses))
	position := map[chunk.ID]int{}
	size := 0
	for i, use := range uses {
		locs[i] = use.loc
		position[use.loc.FrameID] = i
		size = size + int(use.loc.FrameStored)
	}

	if !r.alone {
		stored, err := r.load(ctx, locs)
		if err != nil {
			return err
		}
		return r.useFrames(uses, stored)
	}

	// Collect all frames before using them, so that they can be hashed together and decompressed on several cores.
	stored := make([][]byte, len(uses))
	left := len(uses)
	used := 0
	o := repository.ReadOptions{Room: size, Unchecked: func(index.Location) bool { return true }}
	return r.View.ReadFrames(ctx, locs, o, func(loc index.Location, data, room []byte) error {
		stored[position[loc.FrameID]] = append(room[used:used], data...)
		used = used + len(data)
		left--
		if left > 0 {
			return nil
		}

		var hasher chunk.Hasher
		var want []chunk.ID
		for i, use := range uses {
			if use.compressed != nil || r.caches(use) { // otherwise the hashes of its chunks cover all that is used
				hasher.Add(stored[i])
				want = append(want, use.loc.FrameID)
			}
		}
		if !slices.Equal(hasher.IDs(), want) {
			return repository.ErrDamaged
		}
		return r.useFrames(uses, stored)
	})
}

// useFrames puts frames into the block, and decompresses several at once.
func (r *blockReader) useFrames(uses []*frameUse, stored [][]byte) (err error) {
	var decoding errgroup.Group
	for i := 0; i < len(uses) && err == nil; i++ {
		if uses[i].parts != nil {
			r.reader.decoding <- struct{}{} // its holders wait only for CPU time
			decoding.Go(func() error {
				defer func() { <-r.reader.decoding }()
				return r.decode(uses[i], stored[i])
			})
		}
		if uses[i].compressed != nil {
			err = r.pass(uses[i], stored[i], r.key)
		}
	}
	return errors.Join(err, decoding.Wait())
}

// decode decompresses a frame, through the cache if the frame is to be cached, and copies the wanted chunks into the
// block. If the frame does not decompress, its entry stays empty, and copyParts reports it as damaged.
func (r *blockReader) decode(use *frameUse, stored []byte) error {
	decoder := frame.WithKey(r.Decoder, r.key)
	if !r.caches(use) {
		scratch := r.Pool.Try(frame.DefaultTarget + frame.Slack)
		defer scratch.Release()
		var room []byte
		if scratch != nil {
			room = scratch.Bytes()[:0]
		}
		plain, _ := frame.Decode(room, stored, decoder)
		return r.copyParts(use, &cacheEntry{stored: plain}, false)
	}
	e, created := r.reader.cache.entry(r.decodedKey(use), r.row.Store)
	if created {
		plain, _ := frame.Decode(nil, stored, decoder)
		r.reader.cache.finish(e, plain)
	}
	<-e.loaded
	return r.copyParts(use, e, !created)
}

// copyParts copies chunks from a decompressed frame into the block.
func (r *blockReader) copyParts(use *frameUse, e *cacheEntry, hit bool) error {
	if !e.verify(use.parts) {
		return fmt.Errorf("%w: chunks of frame %s", repository.ErrDamaged, use.loc.FrameID.Short())
	}
	for _, part := range use.parts {
		if err := r.copyChunk(part.Extent, e.stored[part.plainOffset:][:part.Entry.Length]); err != nil {
			return err
		}
		if hit {
			r.reader.cache.hitBytes.Add(int64(len(r.target(part.Extent))))
		}
	}
	return nil
}

// chunkPosition is a chunk at an offset of a decompressed frame.
type chunkPosition struct {
	chunk.Ref
	offset uint32
}

// verify reports whether a decompressed frame has these chunks (D3). It hashes those that no reader has verified yet.
func (e *cacheEntry) verify(parts []framePart) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	var hasher chunk.Hasher
	var fresh []chunkPosition
	for _, part := range parts {
		at := chunkPosition{chunk.Ref{ID: part.Entry.ID, Length: part.Entry.Length}, part.plainOffset}
		if int64(at.offset)+int64(at.Length) > int64(len(e.stored)) {
			return false
		}
		if !slices.Contains(e.verified, at) {
			hasher.Add(e.stored[at.offset:][:at.Length])
			fresh = append(fresh, at)
		}
	}
	if !slices.EqualFunc(hasher.IDs(), fresh, func(id chunk.ID, at chunkPosition) bool { return id == at.ID }) {
		return false
	}
	for _, at := range fresh {
		if at.Length >= minRemembered && !slices.Contains(e.verified, at) {
			e.verified = append(e.verified, at)
		}
	}
	return true
}
