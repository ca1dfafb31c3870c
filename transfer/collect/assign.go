package collect

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// Limits of one run. Any remaining garbage is left to the next run.
const (
	// MaxKeys limits a deletion list. It covers 1 TiB of packs, in one object of 11 MiB.
	MaxKeys = 1 << 17
	// maxSegments is how many live segments one Raft command Condemn can replace.
	maxSegments   = 200
	maxCandidates = 1 << 16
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
	number uint64
	live   int64 // stored bytes of its live chunks
}

// dead is a pack to which no live chunk is assigned. It is deleted unless kept is set.
type dead struct {
	index.Pack
	segment int  // index in the view's Refs of the first segment that lists it
	kept    bool // not deleted: a segment that is not rewritten lists it, or it may have the only intact copy of a chunk
	shared  bool // it duplicates a live chunk of a pack that this run did not write
	garbage bool // it has an unreferenced chunk
}

// assignment is the result of assigning each live chunk to one pack.
type assignment struct {
	packs       *idset.Set // every pack that a segment lists, by packKey
	dead        map[digest.Digest]*dead
	rewrite     map[int]bool // segments to rewrite, by index in the view's Refs
	candidates  []candidate
	purge       bool   // compact all candidates
	written     uint64 // packs up to this number were written by this run
	deadLimit   int
	livePacks   int
	unexplained int
	example     index.Pack // of the unexplained packs
	bytes       int64      // total size of the live packs
	live        int64      // stored bytes of live chunks
}

func (a *assignment) close() error { return a.packs.Close() }

// bounded reports whether the limit on dead packs or on rewritten segments was reached, so that garbage may remain.
func (a *assignment) bounded() bool {
	return len(a.dead) >= a.deadLimit || len(a.rewrite) >= maxSegments
}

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
	m         *marks
	protected func(epoch uint64) bool
	pass      uint64
	number    uint64
	inDamaged bool  // the current pack is damaged
	found     int64 // required chunks that were assigned so far
	// allowance is how many more bytes of dead packs may be attributed to deleted disks whose trees are unreadable.
	allowance int64
}

// assignAll gives each live chunk to the first pack that lists it, so that packs with only duplicates become dead. It
// visits the writer's packs first, then the view's, newest first, and damaged ones last. r.pass must differ between
// calls, because it distinguishes this assignment from earlier ones in marks.live.
func (r *Run) assignAll(ctx context.Context) (*assignment, error) {
	m := r.marks
	a := &assigner{
		m:         m,
		protected: r.protected,
		pass:      r.pass,
		assignment: &assignment{
			packs:     idset.New(r.TempDir, 1<<16),
			dead:      map[digest.Digest]*dead{},
			rewrite:   map[int]bool{},
			purge:     r.Purge,
			deadLimit: r.MostDead,
		},
	}
	for d := range m.unreadable {
		a.allowance += 2 * d.Size // its packs may hold other garbage too
	}

	err := r.Writer.Packs(ctx, func(p index.Pack, d *pack.Directory) error { return a.pack(-1, p, d) })
	a.written = a.number

	skipped := false
	visit := func(segment int, p index.Pack, d *pack.Directory) error {
		if r.damaged(p) != a.inDamaged {
			skipped = true
			return nil
		}
		return a.pack(segment, p, d)
	}
	if err == nil {
		err = r.view.Packs(visit)
	}

	a.inDamaged = true
	if err == nil && skipped {
		err = r.view.Packs(visit)
	}

	if err == nil && a.found < m.required {
		err = stop(ErrUnreadable, "%d referenced chunks are missing from the index", m.required-a.found)
	}
	if err != nil {
		return nil, fmt.Errorf("assign chunks: %w", joined(err, a.close()))
	}
	return a.assignment, nil
}

func joined(err, more error) error {
	if more != nil {
		return fmt.Errorf("%w; %w", err, more)
	}
	return err
}

// packKey identifies a pack by kind, id and epoch, because the same content can be stored under several epochs.
func packKey(p index.Pack) chunk.ID {
	b := append([]byte{byte(p.Kind)}, p.ID[:]...)
	return digest.Of(binary.BigEndian.AppendUint64(b, p.Epoch))
}

func (a *assigner) pack(segment int, p index.Pack, d *pack.Directory) error {
	packID := packKey(p)
	if _, known, err := a.packs.Get(packID); known || err != nil {
		a.revisit(packID, segment)
		return err
	}
	a.number++
	c, err := a.assignChunks(d)
	if err != nil {
		return err
	}
	flags := uint64(p.Size) << packShift
	if c.live > 0 || segment < 0 || a.protected(p.Epoch) || !a.markDead(segment, packID, p, c) {
		flags |= packLive
		a.livePacks++
		a.bytes += p.Size
		a.live += c.live
		if segment >= 0 && c.live > 0 && a.shouldCompact(c, d) && len(a.candidates) < maxCandidates && !a.protected(p.Epoch) {
			a.candidates = append(a.candidates, candidate{p, a.number, c.live})
		}
	}
	return a.packs.Add(packID, flags)
}

// revisit handles a pack that an earlier segment also lists. A dead pack is deleted only if this segment can be rewritten
// too.
func (a *assigner) revisit(packID chunk.ID, segment int) {
	if d := a.dead[packID]; d != nil && !a.replace(segment) {
		d.kept = true
	}
}

func (a *assigner) replace(segment int) bool {
	if !a.rewrite[segment] && len(a.rewrite) == maxSegments {
		return false
	}
	a.rewrite[segment] = true
	return true
}

func (a *assigner) markDead(segment int, packID chunk.ID, p index.Pack, c content) bool {
	if len(a.dead) >= a.deadLimit || !a.replace(segment) {
		return false
	}
	if !c.explained && a.allowance > 0 {
		a.allowance -= p.Size
	} else if !c.explained {
		a.unexplained = a.unexplained + 1
		a.example = p
	}
	a.dead[packID] = &dead{Pack: p, segment: segment, shared: c.shared, garbage: c.dead}
	return true
}

// shouldCompact reports whether less than maxLiveShare of an intact pack is live or, in a purge, whether any chunk is dead.
func (a *assigner) shouldCompact(c content, d *pack.Directory) bool {
	return a.purge && c.dead || !a.inDamaged && float64(c.live) < maxLiveShare*float64(stored(d))
}

// content summarizes the chunks of a pack.
type content struct {
	live      int64 // stored bytes of the chunks assigned to it
	explained bool  // one of its chunks is live in another pack, or belonged to a deleted disk
	dead      bool  // it has an unreferenced chunk
	shared    bool  // one of its chunks is assigned to another pack that this run did not write
}

// assignChunks assigns to the current pack each of its live chunks that no earlier pack has, and summarizes the pack.
func (a *assigner) assignChunks(d *pack.Directory) (c content, err error) {
	for i := range d.Frames {
		f := &d.Frames[i]
		var plain int64
		for _, ref := range f.Chunks {
			v, known, err := a.m.live.Get(ref.ID)
			if err != nil {
				return c, err
			}

			switch {
			case !known:
				c.dead = true
				if !c.explained {
					_, c.explained, err = a.m.deleted.Get(ref.ID)
				}
			case a.owned(v):
				if v&packMask == a.number {
					break // the chunk occurs twice in this pack
				}
				c.explained = true
				c.shared = c.shared || v&packMask > a.written
			default:
				plain += int64(ref.Length)
				err = a.own(ref.ID, v)
			}
			if err != nil {
				return c, err
			}
		}

		c.live += int64(f.Stored) * plain / int64(f.Plain)
	}
	return c, nil
}

// stored returns the total size of a pack's frames. It excludes the directory, which compaction cannot reclaim.
func stored(d *pack.Directory) (n int64) {
	for i := range d.Frames {
		n += int64(d.Frames[i].Stored)
	}
	return n
}

func (a *assigner) owned(v uint64) bool { return v&^wantedOnly>>passShift == a.pass }

func (a *assigner) own(id chunk.ID, v uint64) error {
	if v&wantedOnly == 0 {
		a.found++
	}
	return a.m.live.Add(id, v&wantedOnly|a.pass<<passShift|a.number)
}

// Compaction thresholds, as fractions of bytes.
const (
	maxLiveShare = 0.80 // a pack with more live data is compacted only by a purge
	maxDeadShare = 0.10 // dead data that is tolerated in live packs, except by a purge
)

// packsToCompact chooses candidates, lowest live share first, until the remaining dead data is within maxDeadShare. A
// purge chooses all candidates.
func (a *assignment) packsToCompact() map[chunk.ID]candidate {
	all := slices.Clone(a.candidates)
	slices.SortFunc(all, func(x, y candidate) int {
		return cmp.Or(cmp.Compare(x.live*y.Size, y.live*x.Size), cmp.Compare(x.number, y.number))
	})
	out := make(map[chunk.ID]candidate)
	bytes := a.bytes
	for _, c := range all {
		if !a.purge && float64(bytes-a.live) <= maxDeadShare*float64(bytes) {
			break
		}
		out[packKey(c.Pack)] = c
		bytes -= c.Size - c.live
	}
	return out
}
