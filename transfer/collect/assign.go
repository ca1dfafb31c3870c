package collect

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/internal/idfilter"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Limits of one run. Any remaining garbage is left to the next run.
const (
	// MaxKeys limits a deletion list. It covers 1 TiB of packs, in one object of 11 MiB.
	MaxKeys = 1 << 17
	// maxSegments is how many live segments one Raft command Condemn can replace.
	maxSegments   = 200
	maxCandidates = 1 << 16
	// maxMovedChunks keeps the index of the compacted packs within about 25 segments, which the command also adds.
	maxMovedChunks = 32 << 20
	// maxDead limits the dead packs of one run, so that the list also has space for the replaced segments.
	maxDead = MaxKeys - maxSegments
)

// A value in assignment.packs has these flags in its low bits, and the pack's size above them.
const (
	packLive  = 1 << iota // it has a live chunk, or must be kept for another reason
	packSeen              // the store's listing includes it
	packShift = 8
)

// candidate is a pack that may be worth compacting.
type candidate struct {
	index.Pack
	content
	segment int // index in the marked view's Refs
}

// dead is a pack without a marked chunk. It is deleted unless kept is set.
type dead struct {
	index.Pack
	chunks    int
	kept      bool // not deleted: a segment that is not rewritten lists it, or it may have the only intact copy of a chunk
	shared    bool // it duplicates a live chunk of a pack that this run did not write
	explained bool // one of its chunks is live in another pack, or belonged to a deleted disk
}

// assignment divides the packs of the marked view into live and dead ones. Later states only keep more of them.
type assignment struct {
	packs       *idset.Set // every pack that a segment lists, by packKey
	dead        map[repository.Object]*dead
	deadIDs     idfilter.Filter                   // the chunks of the dead packs
	rewrite     map[repository.SegmentRef]*source // the live segments that list dead packs
	listsDead   map[int]bool                      // the same for the marked view, by index in its Refs
	candidates  []candidate
	bounded     bool // the limit on dead packs or on rewritten segments was reached, so garbage may remain
	overflow    bool // there are more than maxCandidates
	livePacks   int
	unexplained int
	example     index.Pack // of the unexplained packs
	bytes       int64      // total size of the live packs
	live        int64      // stored bytes of live chunks
}

func (a *assignment) close() error { return a.packs.Close() }

// keepTrees exempts dead node packs from deletion. The next run needs the trees of deleted disks to explain the garbage
// that this run leaves.
func (a *assignment) keepTrees() {
	for _, d := range a.dead {
		d.kept = d.kept || d.Kind == pack.Nodes
	}
}

// assigner builds an assignment, one pack at a time.
type assigner struct {
	*assignment
	run   *Run
	refs  []repository.SegmentRef // of the marked view
	order []*dead                 // newest first
}

// assign replaces r.assigned with an assignment for the current marks.
func (r *Run) assign(ctx context.Context) error {
	if old := r.assigned; old != nil { // free its filter before the next is built
		r.assigned = nil
		if err := old.close(); err != nil {
			return err
		}
	}
	a := &assigner{run: r, refs: r.marks.view.Refs(), assignment: &assignment{
		packs:     idset.New(r.TempDir, 1<<16),
		dead:      map[repository.Object]*dead{},
		rewrite:   map[repository.SegmentRef]*source{},
		listsDead: map[int]bool{},
		live:      -r.carried,
	}}
	if err := a.build(ctx); err != nil {
		return fmt.Errorf("assign chunks: %w", errors.Join(err, a.close()))
	}
	r.assigned = a.assignment
	return nil
}

func (a *assigner) build(ctx context.Context) error {
	err := a.run.Writer.Packs(ctx, func(p index.Pack, d *pack.Directory) error { return a.addLive(p, stored(d)) })
	if err != nil {
		return err
	}
	if err := a.run.scan(ctx, Assigning, everySegment, a.pack); err != nil {
		return err
	}
	for segment, ref := range a.refs {
		a.listsDead[segment] = a.rewrite[ref] != nil
	}
	if err := a.findCopies(ctx); err != nil {
		return err
	}
	a.countUnexplained()
	return nil
}

// packKey identifies a pack by kind, id and epoch, because the same content can be stored under several epochs.
func packKey(p index.Pack) chunk.ID {
	b := append([]byte{byte(p.Kind)}, p.ID[:]...)
	return digest.Of(binary.BigEndian.AppendUint64(b, p.Epoch))
}

func (a *assigner) pack(l listedPack) error {
	ref := a.refs[l.first.Segment]
	if _, known, err := a.packs.Get(packKey(l.Pack)); known || err != nil {
		a.revisit(l.Pack, ref)
		return err
	}
	c := a.run.marks.content(l)
	protected := a.run.protected(l.Epoch)
	if c.marked == 0 && !protected && a.addDead(l, ref, c) {
		return a.packs.Add(packKey(l.Pack), uint64(l.Size)<<packShift)
	}
	if c.marked > 0 && !protected {
		if err := a.consider(l, c); err != nil {
			return err
		}
	}
	return a.addLive(l.Pack, c.live)
}

func (a *assigner) addLive(p index.Pack, live int64) error {
	a.livePacks++
	a.bytes += p.Size
	a.live += live
	return a.packs.Add(packKey(p), uint64(p.Size)<<packShift|packLive)
}

// addDead records a pack as dead, unless that exceeds a limit.
func (a *assigner) addDead(l listedPack, ref repository.SegmentRef, c content) bool {
	d := &dead{Pack: l.Pack, chunks: l.dir.Chunks(), explained: c.explained}
	if len(a.dead) >= a.run.MostDead || !a.dropFrom(ref, d) {
		return false
	}
	a.dead[object(l.Pack)] = d
	a.order = append(a.order, d)
	a.bounded = a.bounded || len(a.dead) >= a.run.MostDead
	return true
}

// revisit handles a pack that another segment also lists. A dead pack is deleted only if this segment can be rewritten too.
func (a *assignment) revisit(p index.Pack, ref repository.SegmentRef) {
	if d := a.dead[object(p)]; d != nil && !d.kept && !a.dropFrom(ref, d) {
		d.kept = true
	}
}

// dropFrom plans to rewrite a segment without a dead pack, unless too many segments are rewritten.
func (a *assignment) dropFrom(ref repository.SegmentRef, d *dead) bool {
	if a.rewrite[ref] == nil {
		if len(a.rewrite) >= maxSegments {
			return false
		}
		a.rewrite[ref] = &source{}
	}
	a.rewrite[ref].dead = append(a.rewrite[ref].dead, d)
	a.bounded = a.bounded || len(a.rewrite) >= maxSegments
	return true
}

// consider makes a live pack a candidate if it is intact and less than maxLiveShare of it is live or, in a purge, if any of
// its chunks is dead.
func (a *assigner) consider(l listedPack, c content) (err error) {
	compact := !a.run.damaged(l.Pack) && float64(c.live) < maxLiveShare*float64(stored(l.dir))
	if !compact && a.run.Purge {
		compact, err = a.run.hasGarbage(l)
	}
	switch {
	case !compact:
	case len(a.candidates) == maxCandidates:
		a.overflow = true
	default:
		a.candidates = append(a.candidates, candidate{l.Pack, c, l.first.Segment})
	}
	return err
}

func (a *assigner) countUnexplained() {
	var allowance int64 // bytes of dead packs that may be attributed to deleted disks whose trees are unreadable
	for d := range a.run.walker.unreadable {
		allowance += 2 * d.Size // its packs may hold other garbage too
	}
	for _, d := range a.order {
		switch {
		case d.explained:
		case allowance > 0:
			allowance -= d.Size
		default:
			a.unexplained++
			a.example = d.Pack
		}
	}
}

// stored returns the total size of a pack's frames. It excludes the directory, which compaction cannot reclaim.
func stored(d *pack.Directory) (n int64) {
	for i := range d.Frames {
		n += int64(d.Frames[i].Stored)
	}
	return n
}

// Compaction thresholds, as fractions of bytes.
const (
	maxLiveShare = 0.80 // a pack with more live data is compacted only by a purge
	maxDeadShare = 0.10 // dead data that is tolerated in live packs, except by a purge
)

// worstFirst returns the candidates, lowest live share first.
func (a *assignment) worstFirst() []candidate {
	all := slices.Clone(a.candidates)
	slices.SortStableFunc(all, func(x, y candidate) int { return cmp.Compare(x.live*y.Size, y.live*x.Size) })
	return all
}

// tolerates reports whether the dead data is within maxDeadShare if the live packs have so many bytes.
func (a *assignment) tolerates(bytes int64) bool {
	return float64(bytes-a.live) <= maxDeadShare*float64(bytes)
}

// packsToCompact chooses candidates, lowest live share first, until the remaining dead data is within maxDeadShare. A
// purge chooses all candidates. Those that defragmentation has vacated are chosen too, as far as its space allows: in a
// large store, their old copies would otherwise stay for good. more is true if a limit has left some of that work to the next run.
func (r *Run) packsToCompact() (chosen map[repository.Object]bool, segments map[int]bool, more bool) {
	a := r.assigned
	chosen, segments = map[repository.Object]bool{}, map[int]bool{}
	refs := r.marks.view.Refs()
	rewritten, bytes := len(a.rewrite), a.bytes
	chunks, allowed := r.defragmented, r.allowed()
	for _, c := range a.worstFirst() {
		vacated := r.vacated[object(c.Pack)] && c.live <= r.spare
		if !r.Purge && !vacated && a.tolerates(bytes) {
			continue
		}
		if c.copied > allowed && chunks > 0 { // without the exception, a small repository would keep its garbage for good
			if !a.tolerates(bytes) {
				r.report.Next = cmp.Or(r.report.Next, pastTheDisks)
			}
			continue
		}
		another := a.rewrite[refs[c.segment]] == nil && !segments[c.segment]
		if another && rewritten >= maxSegments || chunks >= maxMovedChunks { // the old pack could not be deleted
			more = true
			continue
		}
		if another {
			rewritten++
		}
		chosen[object(c.Pack)] = true
		segments[c.segment] = true
		bytes -= c.Size - c.live
		chunks += c.marked
		r.spare -= c.live
		allowed -= c.copied
	}
	return chosen, segments, (more || a.overflow) && (r.Purge || !a.tolerates(bytes))
}
