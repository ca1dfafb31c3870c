package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/internal/localindex"
	"loggia/transfer/pack"
)

// View reads the chunks that a fixed list of live segments indexes. It is safe for concurrent use.
type View struct {
	*Repository
	refs     []SegmentRef // as passed to Open
	list     *localindex.List
	find     index.Finder
	fallback index.Finder // for chunks that find does not have; set only by Avoiding
	nodes    *NodeCache
}

// Open opens the segments, which are listed newest first. It downloads those that are not cached, and verifies those
// that this process has not. Callers pass only segments that are live in the cluster state. Those list no pack that is
// marked for deletion, so such packs count as absent. It returns ErrMissing, ErrDamaged or a store error.
func (r *Repository) Open(ctx context.Context, live []SegmentRef) (*View, error) {
	return r.Prepare(live).open(ctx, true)
}

// PendingView is a View that is not open yet.
type PendingView struct{ view *View }

// Prepare is the first half of an Open that costs only what is read: it does not verify a cached segment before a lookup
// needs it. The caller must call Open or Discard on the result.
func (r *Repository) Prepare(live []SegmentRef) PendingView {
	v := &View{Repository: r, refs: slices.Clone(live), list: r.list(live), nodes: r.cache()}
	v.find = v.finder(nil)
	return PendingView{v}
}

// Backlog returns the bytes of segments that Open has yet to download, and to read from the cache. It may be called
// during Open.
func (p PendingView) Backlog() (download, read int64) { return p.view.list.Backlog() }

// Open is like Repository.Open. If a cached segment later proves corrupt, the lookup downloads it again or fails with
// ErrIndexUnavailable.
func (p PendingView) Open(ctx context.Context) (*View, error) { return p.open(ctx, false) }

// Discard releases a view that is not going to be opened.
func (p PendingView) Discard() { p.view.list.Close() }

func (p PendingView) open(ctx context.Context, verifyAll bool) (*View, error) {
	err := p.view.list.Load(ctx, p.view.fetchObserved, verifyAll)
	if err == nil {
		return p.view, nil
	}
	p.Discard()
	if errors.Is(err, index.ErrDamaged) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil, fmt.Errorf("open repository index: %w", err)
}

// Stale reports whether a lookup has failed with ErrIndexUnavailable since the view was opened. New work should then
// open another view.
func (v *View) Stale() bool { return v.list.Stale() }

// finder searches the view's segments, except for the packs for which bad returns true. bad may be nil.
func (v *View) finder(bad func(index.Pack) bool) index.Finder {
	list := v.list
	return func(id chunk.ID) (index.Location, int, bool, error) { return list.Find(id, bad) }
}

// Without returns a view that ignores bad packs, so it finds a chunk only if another pack has it. The result is valid
// while v is open and must not be closed.
func (v *View) Without(bad func(index.Pack) bool) *View {
	out := *v
	out.find = v.finder(bad)
	out.fallback = nil
	return &out
}

// Avoiding is like Without, but falls back to bad packs for chunks that no other pack has.
func (v *View) Avoiding(bad func(index.Pack) bool) *View {
	out := v.Without(bad)
	out.fallback = v.findRewritten
	return out
}

// findRewritten is like v.find, but chooses the newest of the packs that have the same id. The cluster state names a bad pack
// only by that id, so a writer that replaces it with the same content produces a pack that counts as bad too.
func (v *View) findRewritten(id chunk.ID) (index.Location, int, bool, error) {
	loc, segment, ok, err := v.find(id)
	for ok && err == nil {
		newer, in, found, err := v.list.Find(id, func(p index.Pack) bool { return p.ID != loc.Pack || p.Epoch <= loc.Epoch })
		if !found || err != nil {
			return loc, segment, err == nil, err
		}
		loc, segment = newer, in
	}
	return loc, segment, ok, err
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

// Close releases the segments. The view and its Locations must not be used during or after the call.
func (v *View) Close() error {
	v.list.Close()
	return nil
}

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
	s, err := v.list.Segment(segment)
	if err == nil {
		err = s.Packs(fn)
	}
	if err != nil {
		return fmt.Errorf("index segment %s: %w", v.refs[segment].ID.Short(), err)
	}
	return nil
}

// SegmentChunks returns the number of chunk records in the segment with that index in Refs.
func (v *View) SegmentChunks(segment int) (int, error) {
	s, err := v.list.Segment(segment)
	if err != nil {
		return 0, err
	}
	_, _, chunks := s.Counts()
	return chunks, nil
}

// Positions calls fn once for each record of a chunk, with the pack that holds it. It includes the packs that Without
// and Avoiding exclude.
func (v *View) Positions(id chunk.ID, fn func(at index.Position, p index.Pack)) error {
	return v.list.Search(id, func(i int, s *index.Segment) (bool, error) {
		return true, s.Records(id, func(n int, p index.Pack) { fn(index.Position{Segment: i, Chunk: n}, p) })
	})
}

// Lookup returns the location of a chunk in the newest segment that lists it.
func (v *View) Lookup(id chunk.ID) (index.Location, bool, error) {
	loc, _, ok, err := v.find(id)
	if !ok && err == nil && v.fallback != nil {
		loc, _, ok, err = v.fallback(id)
	}
	return loc, ok, err
}

// LookupAll calls found for each id that the view contains, with its position in ids. It is faster than Lookup for
// adjacent chunks.
func (v *View) LookupAll(ids []chunk.ID, found func(i int, loc index.Location) error) error {
	return v.LocateAll(ids, func(i int, loc index.Location, _ index.Position) error { return found(i, loc) })
}

// LocateAll is like LookupAll, and also gives the position of the record that it found, in the segments of Refs. Of
// several records of a chunk it finds any one, and prefers the neighbor of a chunk that comes earlier in ids.
func (v *View) LocateAll(ids []chunk.ID, found func(i int, loc index.Location, at index.Position) error) error {
	if len(v.refs) == 0 {
		return nil
	}
	find := withLookahead(v.find, ids, v.list.Prefetch)
	if v.fallback == nil {
		return find.LocateAll(ids, found)
	}
	present := make([]bool, len(ids))
	if err := find.LocateAll(ids, func(i int, loc index.Location, at index.Position) error {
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

// Node reads and verifies a tree node, and implements manifest.Getter. It caches recently read frames, because
// neighboring nodes are stored together. The caller must not modify the result. It returns ErrMissing, ErrDamaged or a
// store error.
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
