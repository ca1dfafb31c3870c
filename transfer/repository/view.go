package repository

import (
	"context"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// View reads the chunks that a fixed list of live segments indexes. It is safe for concurrent use.
type View struct {
	*Repository
	refs     []SegmentRef     // as passed to Open
	segments []*index.Segment // in the order of refs
	set      *index.Set
	fallback *index.Set // searched for chunks that are not in set; set only by Avoiding
	nodes    *NodeCache
}

// Open opens the segments, which are listed newest first, and downloads those that are not cached. Callers pass only
// segments that are live in the cluster state. Those list no pack that is marked for deletion, so such packs count as
// absent. It returns ErrMissing, ErrDamaged or a store error.
func (r *Repository) Open(ctx context.Context, live []SegmentRef) (*View, error) {
	segments, err := r.openSegments(ctx, live)
	if err != nil {
		return nil, fmt.Errorf("open repository index: %w", err)
	}
	indexes := make([]index.Index, len(segments))
	for i, s := range segments {
		indexes[i] = s
	}
	return &View{Repository: r, refs: slices.Clone(live), segments: segments, set: index.NewSet(indexes...), nodes: r.cache()}, nil
}

// Without returns a view that ignores bad packs, so it finds a chunk only if another pack has it. The result is valid
// while v is open and must not be closed.
func (v *View) Without(bad func(index.Pack) bool) *View {
	good := make([]index.Index, len(v.segments))
	for i, s := range v.segments {
		good[i] = s.Without(bad)
	}
	out := *v
	out.set = index.NewSet(good...)
	out.fallback = nil
	return &out
}

// Avoiding is like Without, but falls back to bad packs for chunks that no other pack has.
func (v *View) Avoiding(bad func(index.Pack) bool) *View {
	out := v.Without(bad)
	out.fallback = v.set
	return out
}

// Places calls fn for each pack that holds a chunk, possibly more than once. A chunk can be in several packs, because
// concurrent writers may store the same data and replicated frames may include chunks that the target already has.
func (v *View) Places(id chunk.ID, fn func(index.Pack)) error {
	_, _, err := v.Without(func(p index.Pack) bool {
		fn(p)
		return true
	}).Lookup(id)
	return err
}

// Close closes the segments. The view and its Locations must not be used during or after the call.
func (v *View) Close() error { return closeSegments(v.segments) }

// Refs returns the live segments as they were passed to Open.
func (v *View) Refs() []SegmentRef { return slices.Clone(v.refs) }

// Packs calls fn for every pack of every live segment, with the segment's index in Refs. A pack that two segments list
// is reported twice.
func (v *View) Packs(fn func(segment int, p index.Pack, dir *pack.Directory) error) error {
	for i := range v.refs {
		if err := v.SegmentPacks(i, func(p index.Pack, dir *pack.Directory) error { return fn(i, p, dir) }); err != nil {
			return err
		}
	}
	return nil
}

// SegmentPacks calls fn for every pack of the segment with that index in Refs.
func (v *View) SegmentPacks(segment int, fn func(p index.Pack, dir *pack.Directory) error) error {
	if err := v.segments[segment].Packs(fn); err != nil {
		return fmt.Errorf("index segment %s: %w", v.refs[segment].ID.Short(), err)
	}
	return nil
}

// SegmentChunks returns the number of chunk records in the segment with that index in Refs.
func (v *View) SegmentChunks(segment int) (int, error) {
	_, _, chunks := v.segments[segment].Counts()
	return chunks, nil
}

// Positions calls fn once for each record of a chunk, with the pack that holds it. It includes the packs that Without
// and Avoiding exclude.
func (v *View) Positions(id chunk.ID, fn func(at index.Position, p index.Pack)) error {
	for i, s := range v.segments {
		if err := s.Records(id, func(n int, p index.Pack) { fn(index.Position{Segment: i, Chunk: n}, p) }); err != nil {
			return err
		}
	}
	return nil
}

// Lookup returns the location of a chunk in the newest segment that lists it.
func (v *View) Lookup(id chunk.ID) (index.Location, bool, error) {
	loc, ok, err := v.set.Lookup(id)
	if ok || err != nil || v.fallback == nil {
		return loc, ok, err
	}
	return v.fallback.Lookup(id)
}

// LookupAll calls found for each id that the view contains, with its position in ids. It is faster than Lookup for
// adjacent chunks.
func (v *View) LookupAll(ids []chunk.ID, found func(i int, loc index.Location) error) error {
	return v.LocateAll(ids, func(i int, loc index.Location, _ index.Position) error { return found(i, loc) })
}

// LocateAll is like LookupAll, and also gives the position of the record that it found, in the segments of Refs. Of
// several records of a chunk it finds any one, and prefers the neighbor of a chunk that comes earlier in ids.
func (v *View) LocateAll(ids []chunk.ID, found func(i int, loc index.Location, at index.Position) error) error {
	if v.fallback == nil {
		return v.set.LocateAll(ids, found)
	}
	present := make([]bool, len(ids))
	if err := v.set.LocateAll(ids, func(i int, loc index.Location, at index.Position) error {
		present[i] = true
		return found(i, loc, at)
	}); err != nil {
		return err
	}
	var left []chunk.ID
	var at []int
	for i, id := range ids {
		if !present[i] {
			left = append(left, id)
			at = append(at, i)
		}
	}
	return v.fallback.LocateAll(left, func(i int, loc index.Location, p index.Position) error { return found(at[i], loc, p) })
}

func (v *View) Has(id chunk.ID) (bool, error) {
	_, ok, err := v.Lookup(id)
	return ok, err
}

// Missing returns the ids that the view does not contain, in their original order.
func (v *View) Missing(ids []chunk.ID) ([]chunk.ID, error) {
	present := make([]bool, len(ids))
	if err := v.LookupAll(ids, func(i int, _ index.Location) error {
		present[i] = true
		return nil
	}); err != nil {
		return nil, err
	}
	missing := make([]chunk.ID, 0, len(ids))
	for i, id := range ids {
		if !present[i] {
			missing = append(missing, id)
		}
	}
	return missing, nil
}

// ReadChunk reads and verifies one chunk. It returns ErrMissing, ErrDamaged or a store error.
func (v *View) ReadChunk(ctx context.Context, id chunk.ID) ([]byte, error) {
	loc, err := locate(v, id)
	if err != nil {
		return nil, err
	}
	plain, err := v.plainFrame(ctx, loc)
	if err != nil {
		return nil, err
	}
	return extractChunk(plain, id, loc.PlainOffset, loc.Length)
}

// Node is like ReadChunk for tree nodes, and implements manifest.Getter. It caches recently read frames, because
// neighboring nodes are stored together. The caller must not modify the result.
func (v *View) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	if b := v.nodes.get(v.cacheKey(singleNode, id)).b; b != nil {
		return b, nil
	}
	loc, err := locate(v, id)
	if err != nil {
		return nil, err
	}
	return v.nodes.node(ctx, v.Repository, loc, id)
}

func locate(x index.Index, id chunk.ID) (index.Location, error) {
	loc, ok, err := x.Lookup(id)
	if err == nil && !ok {
		err = fmt.Errorf("%w: %s", ErrMissing, id.Short())
	}
	return loc, err
}
