package collect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/internal/positions"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// Space limits what defragmentation adds to a store.
type Space interface {
	// SpareBytes returns how much a run may write for it, or 0. A run calls it once, and only if it finds scattered data.
	SpareBytes(ctx context.Context) int64
}

// Obstacle is why a run has left scattered data as it is.
type Obstacle int

// The obstacles.
const (
	NoObstacle Obstacle = iota
	NoSpace             // Space allows less than Report.SpaceWanted, or Options.Growth too little
	RunLimit            // the next run continues
	Unreadable          // some of the data is damaged, or the store refuses to read it
)

const (
	// extentChunks is the least number of chunks that are judged together: about 16 MiB. An extent is a whole number of spans.
	extentChunks     = 768
	samplesPerExtent = 32
	// maxDefragmentedChunks is about 100 GB. The rest of maxMovedChunks is for the packs that they leave mostly dead.
	maxDefragmentedChunks = 4 << 20
	// compactionCost is the most that compaction writes to free 1 byte of old copies, given maxLiveShare.
	compactionCost = 4
)

// errEnough ends the walk of the current disks at a limit.
var errEnough = errors.New("the run may defragment no more")

// located is a chunk and the record from which it is read.
type located struct {
	index.Location
	id     chunk.ID
	at     index.Position
	cursor Cursor
}

// share returns the chunk's part of its frame's stored bytes.
func (c *located) share() int64 { return int64(c.FrameStored) * int64(c.Length) / int64(c.FramePlain) }

// defragmenter rewrites the scattered extents of the current disks in disk order. Each chunk belongs to the first extent
// that has it, and only that extent can move it, so disks that share chunks do not undo each other's layout.
type defragmenter struct {
	*compactor
	seen   *idset.Set    // tree nodes
	taken  positions.Set // at least one record of each chunk of the extents so far
	extent []chunk.ID    // in disk order
	chunks []located     // reused for each extent
	buffer []byte        // reused for each batch
	due    int64         // the part of the allowance that is left to compaction
	walked Cursor        // the chunks of the earlier extents
	asked  bool          // Run.spare is set
	marked bool          // marks were added since the assignment
}

// defragment only counts the scattered bytes unless Options.Compact is set.
func (r *Run) defragment(ctx context.Context) (err error) {
	d := &defragmenter{compactor: r.newCompactor(ctx), seen: idset.New(r.TempDir, 1<<16), due: r.assigned.dueCompaction()}
	defer func() { err = errors.Join(err, d.seen.Close()) }()
	for i, disk := range r.first.Current {
		err := d.disk(disk, func() { r.progress(Defragmenting, i, len(r.first.Current)) })
		if errors.Is(err, errEnough) {
			break
		}
		if err != nil {
			return fmt.Errorf("%s: %w", disk.Name, err)
		}
	}
	switch {
	case len(r.vacated) > 0:
		return d.finish()
	case d.marked:
		return r.assign(ctx)
	}
	return nil
}

// disk handles the subtrees that no earlier disk has.
func (d *defragmenter) disk(disk Disk, progress func()) error {
	nodes := trees{d.Run, d.view.Avoiding(d.damaged)}.of(disk)
	_, err := manifest.Reach(d.ctx, nodes, disk.Root, manifest.Visitor{
		Enter: func(id chunk.ID) (bool, error) { return d.seen.AddNew(id, 0) },
		Leaf: func(l *manifest.Leaf) error {
			progress()
			for _, ref := range l.Distinct() {
				d.extent = append(d.extent, ref.ID)
			}
			if len(d.extent) < extentChunks {
				return d.ctx.Err()
			}
			return d.endExtent()
		},
	})
	if err != nil {
		return err
	}
	return d.endExtent()
}

// endExtent rewrites the extent if it is scattered.
func (d *defragmenter) endExtent() error {
	if d.report.Next > 0 {
		return errEnough
	}
	chunks, err := d.locate(d.view, d.extent)
	total := len(d.extent)
	d.extent = d.extent[:0]
	defer func() { d.walked += Cursor(total) }()
	if err != nil {
		return err
	}
	own := chunks[:0]
	for _, c := range chunks {
		if d.taken.Add(c.at) {
			own = append(own, c)
		}
	}
	if d.walked+Cursor(total) < d.Resume {
		return nil
	}
	if suspect, err := d.mayBeScattered(own, total); !suspect || err != nil {
		return err
	}

	if own, err = d.preferredCopies(own); err != nil {
		return err
	}
	l := layoutOf(own, total)
	resumed := d.Resume > 0 && d.first.Leases[l.newest]
	if resumed { // the previous run has not settled this layout
		l.newest = lastBuild(own, d.first.Leases)
	}
	if !l.scattered(d.first.Leases) {
		return nil
	}
	moved, bytes := toMove(own, l, d.first.Leases)
	if !resumed && !affordable(own, l, bytes, d.first.Leases) {
		return nil
	}
	if slices.ContainsFunc(moved, func(c located) bool { return d.damaged(c.In()) }) {
		d.report.Obstacle = Unreadable
		return nil
	}
	if resumed || d.walked < d.Resume || bytes > d.allowed()-d.due {
		moved, bytes = d.scatteredPieces(moved)
	}
	if err := d.admit(len(moved), bytes); err != nil {
		return err
	}
	if d.Compact {
		return d.copyExtent(moved)
	}
	d.report.Defragmented += bytes
	return nil
}

// mayBeScattered spares most extents a lookup for each chunk. It measures the records that a reader finds, and samples
// them for duplicates, which can hide scatter until they are deleted.
func (d *defragmenter) mayBeScattered(chunks []located, total int) (bool, error) {
	l, tolerance := layoutOf(chunks, total), suspectTolerance
	if l.oldest == l.newest && !d.first.Leases[l.newest] { // one build has stored it all, so it is settled
		tolerance *= settledTolerance
	}
	if l.exceeds(tolerance) {
		return true, nil
	}
	samples, records := min(len(chunks), samplesPerExtent), 0
	for i := range samples {
		if err := d.view.Positions(chunks[i*len(chunks)/samples].id, func(index.Position, index.Pack) { records++ }); err != nil {
			return false, err
		}
	}
	return records > samples, nil
}

// locate finds chunks, all of which the view must have. The result is valid until the next call.
func (d *defragmenter) locate(v *repository.View, ids []chunk.ID) ([]located, error) {
	d.chunks = slices.Grow(d.chunks[:0], len(ids))[:len(ids)]
	found := 0
	err := v.LocateAll(ids, func(i int, loc index.Location, at index.Position) error {
		d.chunks[i] = located{loc, ids[i], at, d.walked + Cursor(i+1)}
		found++
		return nil
	})
	if err == nil && found < len(ids) {
		err = stop(ErrUnreadable, "%d referenced chunks are missing from the index", len(ids)-found)
	}
	return d.chunks, err
}

// preferredCopies drops the chunks that an earlier extent has under another record. It locates the others in the packs
// that have their preferred marked copies, so that copies which are garbage neither cause a rewrite nor postpone one.
//
// It also marks a preferred copy that a collection has made. A lookup can reach the old copy through its neighbors, and every
// run would then delete the new one and write it again.
func (d *defragmenter) preferredCopies(chunks []located) ([]located, error) {
	var ids []chunk.ID
	packs := map[index.Pack]bool{}
	for _, c := range chunks {
		var best record
		own := true
		err := d.view.Positions(c.id, func(at index.Position, p index.Pack) {
			own = own && (at == c.at || !d.taken.Has(at))
			if d.marks.live.Has(at) || d.first.Leases[p.Epoch] && !d.damaged(p) {
				best = d.better(best, record{at, p})
			}
		})
		if err != nil {
			return nil, err
		}
		if own {
			ids = append(ids, c.id)
			packs[best.pack] = true
			if best.pack != (index.Pack{}) && d.marks.live.Add(best.at) {
				d.marked = true
			}
		}
	}
	return d.locate(d.view.Without(func(p index.Pack) bool { return !packs[p] }), ids)
}

// admit charges an extent to the run's limits, or returns errEnough. It leaves space for compacting the old packs,
// which the old copies can force whatever the space.
func (d *defragmenter) admit(chunks int, bytes int64) error {
	if !d.asked {
		d.asked = true
		d.spare = d.Defragment.SpareBytes(d.ctx)
	}
	switch wanted := bytes + compactionCost*(d.report.Defragmented+bytes); {
	case d.defragmented >= maxDefragmentedChunks:
		d.report.Obstacle = RunLimit
	case d.spare < wanted:
		d.report.Obstacle = NoSpace
		d.report.SpaceWanted = wanted
	default:
		d.defragmented += chunks
		d.spare -= bytes
		return nil
	}
	return errEnough
}
