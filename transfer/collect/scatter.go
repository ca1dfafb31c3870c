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
	// partialTolerance multiplies both for what may remain if only a part of an extent is rewritten.
	partialTolerance = 0.8
	// suspectTolerance multiplies both for the first, inexact measurement.
	suspectTolerance = 0.85
	// A smaller gain is not worth a rewrite. An extent may also share the frames at its two ends with its neighbors.
	fewReads   = 4
	edgeFrames = 2
)

// A pack has little of an extent below 1/fragmentShare of its bytes.
const fragmentShare = 16

// More than 1/smallRewriteShare of an extent is rewritten only once buildsPerRewrite builds have added to it.
const (
	smallRewriteShare = 4
	buildsPerRewrite  = 3
)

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

// toMove returns the chunks to rewrite of a scattered extent with the layout l, and their stored bytes. It takes the first
// choice that is enough: the fragments, all but the last build's chunks, or all.
//
// What the last build has changed is likely to change again, as the directories of a rebuilt file system do. Mixed with the
// other chunks, it would leave garbage in the new frames after one more build.
func toMove(chunks []located, l layout, collections map[uint64]bool) ([]located, int64) {
	older := func(c *located) bool { return c.Epoch != l.newest || collections[l.newest] }
	fragmented := fragmentedPacks(chunks, l)
	isFragment := func(c *located) bool { return older(c) && fragmented[c.In()] }
	for _, moves := range []func(*located) bool{isFragment, older} {
		var moved, left []located
		var length int
		for i := range chunks {
			if c := &chunks[i]; moves(c) {
				moved = append(moved, *c)
				length += int(c.Length)
			} else {
				left = append(left, *c)
			}
		}
		after := layoutOf(left, len(left))
		bytes := l.used - after.used
		after.reads += min(length/frame.DefaultTarget+1, l.windows)
		after.read += bytes
		after.windows, after.used = l.windows, l.used
		after.share = l.share
		if len(moved) > 0 && !after.exceeds(partialTolerance) {
			return moved, bytes
		}
	}
	return chunks, l.used
}

// affordable reports whether so many bytes of an extent may be rewritten now. An image that changes much in every build
// would otherwise be copied after each.
func affordable(chunks []located, l layout, bytes int64, collections map[uint64]bool) bool {
	if bytes*smallRewriteShare <= l.used || l.exceeds(settledTolerance) {
		return true
	}
	usedOf := map[uint64]int64{} // by epoch
	var main uint64
	for i := range chunks {
		epoch := chunks[i].Epoch
		usedOf[epoch] += chunks[i].share()
		if usedOf[epoch] > usedOf[main] {
			main = epoch
		}
	}
	builds := 0
	for epoch := range usedOf {
		if epoch > main && !collections[epoch] {
			builds++
		}
	}
	return builds >= buildsPerRewrite
}

// fragmentedPacks returns the packs that have little of an extent, or whose frames it uses to less than half.
func fragmentedPacks(chunks []located, l layout) map[index.Pack]bool {
	used, read := map[index.Pack]int64{}, map[index.Pack]int64{}
	seen := map[frameKey]bool{}
	for i := range chunks {
		c := &chunks[i]
		used[c.In()] += c.share()
		if key := frameOf(c.Location); !seen[key] {
			seen[key] = true
			read[c.In()] += int64(c.FrameStored)
		}
	}
	fragmented := map[index.Pack]bool{}
	for p, bytes := range used {
		fragmented[p] = bytes*fragmentShare < l.used || 2*bytes < read[p]
	}
	return fragmented
}
