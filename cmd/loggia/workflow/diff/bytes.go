package diff

import (
	"context"
	"errors"
	"slices"

	"loggia/api/v1"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

const (
	entryBytes     = 36        // what a chunk takes in a leaf, roughly
	cheapLeafBytes = 128 << 10 // leaves that are always worth reading
)

// compareBytes reads the leaves that only one of two disks has. A chunk in those may also occur in a leaf that both have.
// It reads the common leaves to find such copies, unless they are larger than the difference that they could explain.
func compareBytes(ctx context.Context, m Manifests, from, to v1.Version, fromDisk, toDisk v1.Disk) (Bytes, error) {
	before, err := m.Manifest(ctx, from, fromDisk)
	if err != nil {
		return Bytes{}, err
	}
	after, err := m.Manifest(ctx, to, toDisk)
	if err != nil {
		return Bytes{}, err
	}
	inBefore, inAfter := leafSet(before.Spans), leafSet(after.Spans)
	removed, added := newUnmatched(), newUnmatched()
	defer removed.chunks.Close()
	defer added.chunks.Close()

	if err := eachChunk(ctx, before, inAfter, removed.add); err != nil {
		return Bytes{}, err
	}
	err = eachChunk(ctx, after, inBefore, func(ref chunk.Ref) error {
		if shared, err := removed.match(ref); shared || err != nil {
			return err
		}
		return added.add(ref)
	})
	if err != nil {
		return Bytes{}, err
	}

	changed := map[chunk.ID]bool{}
	var commonLeafBytes int64
	for _, span := range after.Spans {
		if inBefore[span.ID] {
			commonLeafBytes += span.Count * entryBytes
		} else {
			changed[span.ID] = true
		}
	}
	if difference := added.bytes + removed.bytes; difference > 0 && commonLeafBytes <= max(difference, cheapLeafBytes) {
		err = eachChunk(ctx, after, changed, func(ref chunk.Ref) error {
			_, removedErr := removed.match(ref)
			_, addedErr := added.match(ref)
			return errors.Join(removedErr, addedErr)
		})
	}
	return Bytes{Added: added.bytes, Removed: removed.bytes, Shared: after.Root.Data - added.bytes}, err
}

func leafSet(spans []manifest.SpanRef) map[chunk.ID]bool {
	set := make(map[chunk.ID]bool, len(spans))
	for _, span := range spans {
		set[span.ID] = true
	}
	return set
}

// eachChunk calls fn for each use of a chunk in a manifest. It neither fetches nor reads the excluded leaves.
func eachChunk(ctx context.Context, tree *pull.RemoteTree, excluded map[chunk.ID]bool, fn func(chunk.Ref) error) error {
	tree.Skip = func(span manifest.SpanRef) bool { return excluded[span.ID] }
	for _, span := range slices.DeleteFunc(slices.Clone(tree.Spans), tree.Skip) {
		leaf, err := manifest.ReadLeaf(ctx, tree, tree.Root, span)
		if err != nil {
			return err
		}
		for _, ref := range leaf.Chunks() {
			if err := fn(ref); err != nil {
				return err
			}
		}
	}
	return nil
}

// unmatched counts the bytes of one disk that have not been found in the other.
type unmatched struct {
	chunks *idset.Set // the bytes of all uses of each chunk; 0 once it is matched
	bytes  int64
}

func newUnmatched() *unmatched { return &unmatched{chunks: idset.New("", 0)} }

func (u *unmatched) add(ref chunk.Ref) error {
	bytes, _, err := u.chunks.Get(ref.ID)
	if err != nil {
		return err
	}
	u.bytes += int64(ref.Length)
	return u.chunks.Add(ref.ID, bytes+uint64(ref.Length))
}

// match stops counting a chunk, and reports whether it was ever added.
func (u *unmatched) match(ref chunk.Ref) (bool, error) {
	bytes, found, err := u.chunks.Get(ref.ID)
	if bytes == 0 || err != nil {
		return found, err
	}
	u.bytes -= int64(bytes)
	return true, u.chunks.Add(ref.ID, 0)
}
