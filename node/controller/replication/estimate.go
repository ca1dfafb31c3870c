package replication

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"loggia/transfer/chunk"
)

// sampleSize is how many of a disk's missing chunks an estimate keeps at least. An overlap of 5% then has 25 of them.
const sampleSize = 512

// leastWakeBytes is the least that an unfinished comparison reports. One that has found less is about to end or to find
// more, and each report costs a pass over the queue.
const leastWakeBytes = 8 << 20

// estimate describes the data of a disk that a repository lacks. The zero value knows nothing. It is immutable.
type estimate struct {
	bytes int64 // stored; a lower bound unless whole
	done  bool  // the comparison has ended
	whole bool  // and has covered all of the disk

	// sample has each missing chunk whose key is at most limit, in the order of the keys. Keys are hashes, so two samples
	// choose the same chunks from the data that their disks share.
	sample []sampledChunk
	limit  uint64
}

type sampledChunk struct {
	key    uint64 // the start of its id
	stored int64
}

func compareKeys(a, b sampledChunk) int { return cmp.Compare(a.key, b.key) }

// split divides the part of e's sample that both estimates cover into the chunks that other lacks too, and the rest.
func (e estimate) split(other estimate, each func(c sampledChunk, shared bool)) (limit uint64) {
	limit = min(e.limit, other.limit)
	theirs := other.sample
	for _, c := range e.sample {
		if c.key > limit {
			break
		}
		for len(theirs) > 0 && theirs[0].key < c.key {
			theirs = theirs[1:]
		}
		each(c, len(theirs) > 0 && theirs[0].key == c.key)
	}
	return limit
}

// extrapolate returns the bytes that a sample stands for.
func extrapolate(sampled int64, limit uint64) int64 {
	if sampled == 0 {
		return 0
	}
	return int64(min(float64(sampled)*(math.MaxUint64/float64(limit)), math.MaxInt64/1024))
}

// shared returns the bytes that both disks lack.
func (e estimate) shared(other estimate) int64 {
	var sampled int64
	limit := e.split(other, func(c sampledChunk, shared bool) {
		if shared {
			sampled += c.stored
		}
	})
	return min(extrapolate(sampled, limit), e.bytes, other.bytes)
}

// without returns what is still missing after another disk has arrived. If too little of the sample remains, the result
// is not done, so that the disk is compared again when that matters.
func (e estimate) without(arrived estimate) estimate {
	if e.shared(arrived) == 0 {
		return e
	}
	var out estimate
	var sampled int64
	out.limit = e.split(arrived, func(c sampledChunk, shared bool) {
		if !shared {
			out.sample = append(out.sample, c)
			sampled += c.stored
		}
	})
	out.bytes = min(e.bytes, extrapolate(sampled, out.limit))
	out.whole = e.whole && arrived.whole && (out.limit == math.MaxUint64 || len(out.sample) >= sampleSize/2)
	out.done = out.whole
	return out
}

// tally builds an estimate while a manifest is compared with a repository. It is safe for concurrent use.
type tally struct {
	wake func()

	mu      sync.Mutex
	e       estimate // its sample is not sorted
	watched bool
	wakeAt  int64 // bytes
}

func newTally(wake func()) *tally { return &tally{wake: wake, e: estimate{limit: math.MaxUint64}} }

// add implements replicate.Options.Missing.
func (t *tally) add(chunks []chunk.Ref, stored int64) {
	var plain int64
	for _, c := range chunks {
		plain += int64(c.Length)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.e.bytes += stored
	for _, c := range chunks {
		if key := binary.BigEndian.Uint64(c.ID[:]); key <= t.e.limit {
			t.e.sample = append(t.e.sample, sampledChunk{key, stored * int64(c.Length) / plain})
		}
	}
	if len(t.e.sample) >= 2*sampleSize {
		slices.SortFunc(t.e.sample, compareKeys)
		t.e.sample = t.e.sample[:sampleSize]
		t.e.limit = t.e.sample[sampleSize-1].key
	}
	t.wakeIfDue()
}

// finish implements replicate.Options.Compared.
func (t *tally) finish(whole bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.e.done = true
	t.e.whole = whole
	t.wakeIfDue()
}

func (t *tally) estimate() estimate {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.e
	e.sample = slices.Clone(e.sample)
	slices.SortFunc(e.sample, compareKeys)
	return e
}

// watch calls wake once, when the tally is done or has twice the bytes that the caller has seen, and leastWakeBytes.
func (t *tally) watch(seen int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watched = true
	t.wakeAt = max(2*seen, leastWakeBytes)
	t.wakeIfDue()
}

func (t *tally) wakeIfDue() {
	if t.watched && (t.e.done || t.e.bytes > t.wakeAt) {
		t.watched = false
		t.wake()
	}
}
