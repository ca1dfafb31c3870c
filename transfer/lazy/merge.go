package lazy

import (
	"cmp"
	"slices"

	"loggia/transfer/frame"
)

// A node sends a stored frame as it is only if most of it is requested, and otherwise decompresses it and compresses a
// part. Reads that wait for a slot therefore share a request if they may share a frame. No read waits longer for that.
const (
	mergeGap = frame.DefaultTarget
	// maxMerged limits the guest range of merged reads, since the oldest may get its chunks last.
	maxMerged = 4 << 20
)

// wantedChunk is a chunk that one request is responsible for.
type wantedChunk struct {
	extent
	result *pending
}

// queuedRead is the chunks of a read that waits for a slot, in disk order. It is not empty.
type queuedRead []wantedChunk

func (r queuedRead) start() int64 { return r[0].at }
func (r queuedRead) end() int64   { return r[len(r)-1].end() }

// takeQueued removes the oldest waiting read and its neighbors from the queue, and returns the chunks that they still
// lack, in disk order. It returns nil if other requests have taken all reads.
func (d *Disk) takeQueued() []wantedChunk {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.queued) == 0 {
		return nil
	}
	chunks, rest := []wantedChunk(d.queued[0]), d.queued[1:]
	start, end := d.queued[0].start(), d.queued[0].end()
	own := len(chunks)
	for before := 0; before < len(chunks); { // a read may become a neighbor through a later one
		before = len(chunks)
		rest = slices.DeleteFunc(rest, func(r queuedRead) bool {
			from, to := min(start, r.start()), max(end, r.end())
			if r.start() > end+mergeGap || r.end() < start-mergeGap || to-from > maxMerged {
				return false
			}
			chunks = append(chunks, r...)
			start, end = from, to
			return true
		})
	}
	d.queued = rest

	merged := len(chunks) > own
	chunks = slices.DeleteFunc(chunks, func(c wantedChunk) bool { return c.result.finished() }) // in another request's frame
	slices.SortFunc(chunks, func(a, b wantedChunk) int { return cmp.Compare(a.at, b.at) })
	for _, c := range chunks {
		c.result.shared = merged
	}
	return chunks
}
