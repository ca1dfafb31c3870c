package localindex

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
)

const (
	parallelLoads = 4
	// uncachedRunBytes is the size from which a run is unlikely to be in the page cache. It covers about 750 GB of data.
	uncachedRunBytes = 256 << 20
)

// List is a fixed list of segments, newest first. It is safe for concurrent use.
type List struct {
	x         *Index
	refs      []Ref
	segments  []*segment
	losses    int64 // of the index, when the list was made
	usesTable bool
	plan      atomic.Pointer[plan]
	closed    atomic.Bool
}

// Close releases the segments. Neither the list nor its Locations may be used afterwards.
func (l *List) Close() {
	if l.closed.Swap(true) {
		return
	}
	if l.usesTable {
		l.x.releaseTable()
	}
	l.x.release(l.segments)
}

// Refs returns the segments. The caller must not modify the result.
func (l *List) Refs() []Ref { return l.refs }

// Stale reports whether a segment file has been lost since the list was made. Loading a new list replaces the file.
func (l *List) Stale() bool { return l.x.losses.Load() != l.losses }

// Segment returns the segment at a position. It is valid until the list is closed.
func (l *List) Segment(i int) (*index.Segment, error) { return l.segments[i].reader(false) }

// Load downloads the segments that are missing, and verifies those that every lookup searches. With all, it also verifies
// the others, which otherwise happens on their first use. It returns an error of fetch, or of the index format.
func (l *List) Load(ctx context.Context, fetch Fetch, all bool) error {
	var absent []int
	for i, s := range l.segments {
		l.x.Stored(s.id)
		if !l.isPresent(i) {
			absent = append(absent, i)
		}
	}
	if err := l.loadSegments(ctx, fetch, absent); err != nil {
		return err
	}
	if err := l.awaitTable(ctx); err != nil {
		return err
	}

	needed := l.currentPlan().direct
	if all {
		needed = make([]int, len(l.segments))
		for i := range needed {
			needed[i] = i
		}
	}
	if err := l.loadSegments(ctx, fetch, needed); err != nil {
		return err
	}
	l.request(l.currentPlan()) // the builder skips a file that it finds corrupt
	return nil
}

// isPresent reports whether a segment has a file that may be intact.
func (l *List) isPresent(i int) bool {
	info, err := os.Stat(l.x.Path(l.refs[i].ID))
	if err != nil || l.refs[i].Size != 0 && info.Size() != l.refs[i].Size {
		return false
	}
	s := l.segments[i]
	return s.isVerified(info) || s.verified.Load() == nil && !s.rejected.Load()
}

func (l *List) loadSegments(ctx context.Context, fetch Fetch, positions []int) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelLoads)
	for _, i := range positions {
		g.Go(func() error {
			if err := l.segments[i].load(ctx, l.refs[i], fetch); err != nil {
				return err
			}
			_, err := l.Segment(i)
			return err
		})
	}
	return g.Wait()
}

// awaitTable waits for the builder while so many segments are not covered that a lookup would have to reopen their files.
func (l *List) awaitTable(ctx context.Context) error {
	for {
		p := l.currentPlan()
		stopped := l.x.builderStopped()
		if len(p.direct) <= l.x.policy.maxBacklog || p.table == nil || stopped == nil {
			return nil
		}
		select {
		case <-p.table.replaced:
		case <-stopped:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Backlog returns the bytes that Load without all has yet to download, and to read from local files.
func (l *List) Backlog() (download, read int64) {
	direct := l.makePlan(l.table()).direct
	awaited := len(direct) > l.x.policy.maxBacklog
	for i, ref := range l.refs {
		present := l.isPresent(i)
		if !present {
			download += ref.Size
		}
		_, uncovered := slices.BinarySearch(direct, i)
		if uncovered && (awaited || present && l.segments[i].verified.Load() == nil) {
			read += ref.Size
		}
	}
	return download, read
}

// Find returns the location of a chunk in the first segment that lists it, and that segment's position. It ignores the
// packs for which bad returns true. bad may be nil.
func (l *List) Find(id chunk.ID, bad func(index.Pack) bool) (loc index.Location, at int, ok bool, err error) {
	err = l.Search(id, func(i int, s *index.Segment) (more bool, err error) {
		at = i
		loc, ok, err = s.LookupWithout(id, bad)
		return !ok, err
	})
	return loc, at, ok, err
}

// Prefetch has the kernel read the blocks of large runs for coming lookups, all at once. Waiting for each block by itself
// takes about 3 times the CPU time.
func (l *List) Prefetch(ids []chunk.ID) {
	for _, r := range l.currentPlan().runs {
		if r.size >= uncachedRunBytes {
			offsets, length := r.Blocks(ids)
			hostfs.Prefetch(r.file, offsets, length)
		}
	}
}

// Search calls try with each segment that may list a chunk, in the list's order, until it returns false or an error.
func (l *List) Search(id chunk.ID, try func(i int, s *index.Segment) (more bool, err error)) error {
	p := l.currentPlan()
	visit := func(positions []int) (bool, error) {
		for _, i := range positions {
			s, err := l.segments[i].reader(p.inMemory[i])
			if err != nil {
				return false, err
			}
			more, err := try(i, s)
			if errors.Is(err, index.ErrWrongEntry) {
				continue // like an entry with a wrong chunk id, it locates nothing until a repair has rebuilt it
			}
			if !more || err != nil {
				return false, err
			}
		}
		return true, nil
	}

	// A hit in a segment that is newer than all covered ones needs no run.
	searched := p.leading
	if more, err := visit(p.direct[:searched]); !more || searched == len(l.segments) {
		return err
	}
	var buf [16]int
	for {
		candidates, bad, err := p.candidates(id, buf[:0])
		if err == nil {
			first, _ := slices.BinarySearch(candidates, searched)
			_, err = visit(candidates[first:])
			return err
		}
		l.x.dropRun(bad, err)
		p = l.currentPlan()
	}
}
