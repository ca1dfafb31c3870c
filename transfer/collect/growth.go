package collect

import (
	"math"
	"slices"
)

const (
	// frameShare is the part of Options.Growth that frames may take. The rest is for directories and segments.
	frameShare = 0.9
	// pieceChunks is the unit in which an extent is rewritten if all of it would exceed Options.Growth.
	pieceChunks = 3 * windowChunks
)

// Cursor is a position in the walk of the current disks, counted in chunks from 1. It only advances in a series of runs
// that resume each other, so the series ends.
type Cursor int64

// pastTheDisks leaves only compaction to the next run.
const pastTheDisks Cursor = math.MaxInt64

// limitGrowth sets the run's allowance from its first assignment.
func (r *Run) limitGrowth() {
	r.allowance = math.MaxInt64
	if r.Growth > 0 && !r.Purge {
		bytes := r.assigned.bytes
		for _, d := range r.assigned.dead {
			bytes += d.Size
		}
		r.allowance = int64(r.Growth * frameShare * float64(bytes))
	}
}

// allowed returns how many more bytes of frames the run may write. A dry run counts what it would have written.
func (r *Run) allowed() int64 {
	return r.allowance - max(r.Writer.Stats().StoredBytes, r.report.Defragmented)
}

// dueCompaction returns the bytes that compaction must write to bring the dead data within maxDeadShare.
func (a *assignment) dueCompaction() (due int64) {
	bytes := a.bytes
	for _, c := range a.worstFirst() {
		if a.tolerates(bytes) {
			break
		}
		bytes -= c.Size - c.live
		due += c.copied
	}
	return due
}

// scatteredPieces returns the scattered pieces of the chunks to move, and their stored bytes. If the run may not write
// them all, it sets Report.Next.
func (d *defragmenter) scatteredPieces(chunks []located) (moved []located, bytes int64) {
	chunks = slices.DeleteFunc(chunks, func(c located) bool { return c.cursor < d.Resume })
	for piece := range slices.Chunk(chunks, pieceChunks) {
		switch l := layoutOf(piece, len(piece)); {
		case !l.exceeds(1):
		case l.used > d.allowance: // no run can move it
			d.report.Obstacle = NoSpace
		case bytes+l.used > d.allowed()-d.due:
			d.report.Obstacle = RunLimit
			d.report.Next = piece[0].cursor
			return moved, bytes
		default:
			moved = append(moved, piece...)
			bytes += l.used
		}
	}
	return moved, bytes
}

// lastBuild returns the highest epoch of the chunks that is not a collection's, or 0.
func lastBuild(chunks []located, collections map[uint64]bool) (epoch uint64) {
	for i := range chunks {
		if !collections[chunks[i].Epoch] {
			epoch = max(epoch, chunks[i].Epoch)
		}
	}
	return epoch
}
