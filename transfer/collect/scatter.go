package collect

import (
	"cmp"
	"slices"

	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

// A download reads a disk in windows of about this size. The limit on chunks is the same for chunks of the usual length.
const (
	windowBytes  = 2 << 20
	windowChunks = 96
)

// How much more an extent may cost than it would in new packs, as fractions of that cost.
const (
	toleratedReads = 0.50
	toleratedBytes = 0.12
	// settledTolerance multiplies both for an extent that no publish or replication has changed since it was laid out.
	settledTolerance = 3
	// gatheredTolerance multiplies both for what may remain if only the fragments of an extent are rewritten.
	gatheredTolerance = 0.8
	// suspectTolerance multiplies both for the first, inexact measurement.
	suspectTolerance = 0.85
	// A smaller gain is not worth a rewrite. An extent may also share the frames at its two ends with its neighbors.
	fewReads   = 4
	edgeFrames = 2
)

// A fragment is a chunk in a pack that has less than 1/fragmentShare of the extent.
const fragmentShare = 16

// layout is the cost of reading some chunks in disk order, for a reader that caches frames.
type layout struct {
	windows, reads int   // in new packs, each window takes one read
	used, read     int64 // stored bytes: the chunks' share of their frames, and the whole frames
	largestFrame   int64
	oldest, newest uint64  // epochs of the packs
	share          float64 // of the extent's chunks; the tolerances refer to the cost of all
}

// frameKey identifies a stored frame. Its id does not, because several packs can have the same frame.
type frameKey struct {
	pack   index.Pack
	offset int64
}

func frameOf(loc index.Location) frameKey { return frameKey{loc.In(), loc.FrameOffset} }

// layoutOf measures distinct chunks, which are in disk order, of an extent that has total chunks.
func layoutOf(chunks []located, total int) layout {
	l := layout{share: float64(max(len(chunks), 1)) / float64(max(total, 1))}
	cached := map[frameKey]bool{}
	var last frameKey
	var unread []index.Location // the frames that the current window adds
	var length, count int
	for i := range chunks {
		loc := &chunks[i].Location
		l.used += chunks[i].share()
		if key := frameOf(*loc); key != last && !cached[key] {
			cached[key], last = true, key
			unread = append(unread, *loc)
			l.addFrame(loc)
		}
		length += int(loc.Length)
		count++
		if length >= windowBytes || count == windowChunks || i == len(chunks)-1 {
			l.windows++
			l.reads += requests(unread)
			unread = unread[:0]
			length, count = 0, 0
		}
	}
	return l
}

func (l *layout) addFrame(loc *index.Location) {
	if l.read == 0 {
		l.oldest = loc.Epoch
	}
	l.oldest, l.newest = min(l.oldest, loc.Epoch), max(l.newest, loc.Epoch)
	l.read += int64(loc.FrameStored)
	l.largestFrame = max(l.largestFrame, int64(loc.FrameStored))
}

// requests returns the number of reads for distinct frames. It sorts them.
func requests(frames []index.Location) (n int) {
	slices.SortFunc(frames, func(a, b index.Location) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), a.Pack.Compare(b.Pack), cmp.Compare(a.FrameOffset, b.FrameOffset))
	})
	for i, f := range frames {
		if i == 0 || f.In() != frames[i-1].In() {
			n++
		} else if before := frames[i-1]; f.FrameOffset-before.FrameOffset-int64(before.FrameStored) > repository.ReadGap {
			n++
		}
	}
	return n
}

// scattered reports whether the chunks are worth rewriting. collections has the epochs of garbage collections.
//
// A layout is settled if one writer has stored all of it, or a collection was the last to change it. The higher tolerance
// for those spares a new disk that repeats some of its data, and keeps compaction from causing a rewrite in the next run.
func (l layout) scattered(collections map[uint64]bool) bool {
	if l.oldest == l.newest || collections[l.newest] {
		return l.exceeds(settledTolerance)
	}
	return l.exceeds(1)
}

// exceeds reports whether the cost is beyond a multiple of the tolerances.
func (l layout) exceeds(factor float64) bool {
	manyReads := float64(l.reads-l.windows) > factor*max(toleratedReads*float64(l.windows)/l.share, fewReads)
	manyBytes := float64(l.read-l.used) > factor*max(toleratedBytes*float64(l.used)/l.share, float64(edgeFrames*l.largestFrame))
	return manyReads || manyBytes
}

// toMove returns the chunks to rewrite of a scattered extent with the layout l, and their stored bytes. These are only the
// fragments if gathering them is enough, as it is after many small changes, and otherwise all.
func toMove(chunks []located, l layout) ([]located, int64) {
	usedOf := map[index.Pack]int64{}
	for i := range chunks {
		usedOf[chunks[i].In()] += chunks[i].share()
	}
	var fragments, others []located
	var length int
	for _, c := range chunks {
		if usedOf[c.In()]*fragmentShare < l.used {
			fragments = append(fragments, c)
			length += int(c.Length)
		} else {
			others = append(others, c)
		}
	}

	after := layoutOf(others, len(others))
	moved := l.used - after.used
	after.windows, after.used = l.windows, l.used
	after.share = l.share
	after.reads += length/frame.DefaultTarget + 1
	after.read += moved
	if len(fragments) == 0 || after.exceeds(gatheredTolerance) {
		return chunks, l.used
	}
	return fragments, moved
}
