package delta

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"loggia/transfer/chunk"
)

const (
	numberBits = 64 - fingerprintBits
	numberMask = 1<<numberBits - 1

	// stepBytes is how much of the base one call of Index.Step reads.
	stepBytes = 4 << 20
)

// density says how many fingerprints a base chunk has in an index, and how many of them make a match.
//
// A base chunk matches if the new chunks contain minMatch of its fingerprints, because fewer are usually boilerplate.
// Matches that are at most maxGap chunks apart form a run, which is used if it has minShared fingerprints in total.
// Gaps of up to maxFill chunks in a run are used too, because they often hold similar data that the sketches missed.
type density struct {
	sketchSize, minMatch, minShared int
	maxFill                         uint64
}

const maxGap = 8

// denseChunks is about 256 MiB. In a larger index, a high density saves few bytes for its CPU time.
const denseChunks = 11_000

// density is high in a small index. That also finds small files, of which a chunk holds several.
func (x *Index) density() density {
	if len(x.chunks) <= denseChunks {
		return density{sketchSize: maxSketch, minMatch: 3, minShared: 12, maxFill: 1}
	}
	return density{sketchSize: maxSketch / 4, minMatch: 2, minShared: 6, maxFill: 3}
}

// Index finds the chunks of a base that resemble the new chunks of one window, in at most 14 MiB. Once it is complete,
// it is safe for concurrent use.
type Index struct {
	chunks  []chunk.Ref // in disk order
	entries []uint64    // fingerprint<<numberBits | position in chunks; sorted once complete
	filter  []byte      // a bit for each fingerprint, by filterBit; saves most searches in entries

	pending  []int32 // the positions in chunks that are not sketched yet, by stage
	optional int     // how many of them, at the end, are not in stageReplaced
	added    int     // the number of new chunks
	buf      []byte
}

// NewIndex reads the manifests, and selects the chunks from the whole base that are likeliest to resemble the new chunks
// of a window. Call Step until the index is complete.
func NewIndex(ctx context.Context, base, target Disk, w Window) (*Index, error) {
	return newIndex(ctx, base, target, w, true)
}

// NewNarrowIndex is NewIndex for a slow store. It reads only the window, and covers only the chunks that were replaced there.
func NewNarrowIndex(ctx context.Context, base, target Disk, w Window) (*Index, error) {
	return newIndex(ctx, base, target, w, false)
}

func newIndex(ctx context.Context, base, target Disk, w Window, wide bool) (*Index, error) {
	c, err := compare(ctx, base, target, w, wide)
	if err != nil {
		return nil, err
	}
	selected, added := c.selectCandidates(wide)
	chunks, stages, err := c.resolve(ctx, base, selected)
	if err != nil {
		return nil, err
	}
	x := &Index{chunks: slices.Clone(chunks), added: added}
	x.entries = make([]uint64, 0, x.density().sketchSize*len(chunks))
	for next := stageReplaced; next <= stageNearby; next++ {
		for i, in := range stages {
			if in == next {
				x.pending = append(x.pending, int32(i))
			}
		}
		if next == stageReplaced {
			x.optional = len(chunks) - len(x.pending)
		}
	}
	return x, nil
}

// Complete reports whether the index is ready for an Encoder.
func (x *Index) Complete() bool { return len(x.pending) == 0 }

// Searching reports whether the index has the chunks that its window replaced, and further steps search the rest of
// the base. newChunks is the number of chunks that may gain from that.
func (x *Index) Searching() (searching bool, newChunks int) {
	return !x.Complete() && len(x.pending) <= x.optional, x.added
}

// Step reads and sketches the next 4 MiB of the base. After an error (ErrBase, or ctx's) it can be called again.
func (x *Index) Step(ctx context.Context, base Reader) error {
	if x.Complete() {
		return nil
	}
	next := x.pending
	if len(next) > x.optional {
		next = next[:len(next)-x.optional]
	}
	var refs []chunk.Ref
	size := 0
	for _, number := range next {
		if size+int(x.chunks[number].Length) > stepBytes {
			break
		}
		refs = append(refs, x.chunks[number])
		size += int(x.chunks[number].Length)
	}
	x.buf = resize(x.buf, size)
	if err := baseError(ctx, base.ReadChunks(ctx, refs, x.buf)); err != nil {
		return err
	}
	scratch := make([]uint64, x.density().sketchSize)
	data := x.buf
	for i, ref := range refs {
		for _, fingerprint := range sketch(scratch, data[:ref.Length]) {
			x.entries = append(x.entries, fingerprint<<numberBits|uint64(next[i]))
		}
		data = data[ref.Length:]
	}
	x.pending = x.pending[len(refs):]
	if x.Complete() {
		x.Finish()
	}
	return nil
}

// Finish completes the index with the chunks that it has read so far.
func (x *Index) Finish() {
	slices.Sort(x.entries)
	x.entries = slices.CompactFunc(x.entries, func(a, b uint64) bool { return a>>numberBits == b>>numberBits })
	x.pending, x.buf = nil, nil
	x.buildFilter()
}

func (x *Index) buildFilter() {
	x.filter = make([]byte, len(x.entries)/2+1)
	for _, e := range x.entries {
		i, bit := x.filterBit(e >> numberBits)
		x.filter[i] |= bit
	}
}

func (x *Index) filterBit(fingerprint uint64) (i uint64, bit byte) {
	return fingerprint * uint64(len(x.filter)) >> fingerprintBits, 1 << (fingerprint % 8)
}

// similar returns the base chunks that resemble plain, in disk order. If they exceed the limits of a delta, it keeps
// those with the most fingerprints in common. common estimates how many of their bytes also occur in plain.
func (x *Index) similar(plain []byte) (_ []chunk.Ref, common int) {
	shared, found := map[uint64]int{}, map[int]bool{}
	for fingerprint, n := nextSample(plain); n > 0 && len(x.entries) > 0; fingerprint, n = nextSample(plain) {
		plain = plain[n:]
		if i, bit := x.filterBit(fingerprint); x.filter[i]&bit == 0 {
			continue
		}
		i, _ := slices.BinarySearch(x.entries, fingerprint<<numberBits)
		if i < len(x.entries) && x.entries[i]>>numberBits == fingerprint && !found[i] {
			shared[x.entries[i]&numberMask]++
			found[i] = true
		}
	}

	x.density().selectRuns(shared)
	best := slices.SortedFunc(maps.Keys(shared), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(shared[b], shared[a]), cmp.Compare(a, b))
	})
	size := 0
	for i, number := range best {
		size += int(x.chunks[number].Length)
		if size > maxBaseBytes || i == maxBaseChunks {
			best = best[:i]
			break
		}
	}

	slices.Sort(best)
	out := make([]chunk.Ref, len(best))
	for i, number := range best {
		out[i] = x.chunks[number]
		common += shared[number] * int(out[i].Length) / x.density().sketchSize
	}
	return out, common
}

// selectRuns applies minMatch, minShared and maxFill to shared, which counts the common fingerprints by base chunk. An
// isolated weak match would make both sides read and decompress a whole frame of the base to save a few bytes.
func (d density) selectRuns(shared map[uint64]int) {
	maps.DeleteFunc(shared, func(_ uint64, n int) bool { return n < d.minMatch })
	for rest := slices.Sorted(maps.Keys(shared)); len(rest) > 0; {
		n := 1
		sum := shared[rest[0]]
		for ; n < len(rest) && rest[n]-rest[n-1] <= maxGap; n++ {
			sum += shared[rest[n]]
		}
		for i, number := range rest[:n] {
			if sum < d.minShared {
				delete(shared, number)
			} else if i > 0 && number-rest[i-1] <= d.maxFill+1 {
				for between := rest[i-1] + 1; between < number; between++ {
					shared[between] = 0
				}
			}
		}
		rest = rest[n:]
	}
}

// MarshalBinary encodes a complete index for a cache. Only the same build of the program can read it.
func (x *Index) MarshalBinary() ([]byte, error) {
	if !x.Complete() {
		return nil, fmt.Errorf("the index covers only %d of %d chunks", len(x.chunks)-len(x.pending), len(x.chunks))
	}
	b := make([]byte, 0, 4+len(x.chunks)*refSize+len(x.entries)*8+64) // with room to encrypt it in place
	b = appendRefs(binary.LittleEndian.AppendUint32(b, uint32(len(x.chunks))), x.chunks)
	for _, e := range x.entries {
		b = binary.LittleEndian.AppendUint64(b, e)
	}
	return b, nil
}

// UnmarshalBinary reverses MarshalBinary.
func (x *Index) UnmarshalBinary(b []byte) error {
	if len(b) < 4 || int64(binary.LittleEndian.Uint32(b))*refSize > int64(len(b)-4) {
		return fmt.Errorf("%w: truncated index", ErrCorrupt)
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))*refSize
	chunks := parseRefs(b[4:end])
	entries := make([]uint64, (len(b)-end)/8)
	for i := range entries {
		entries[i] = binary.LittleEndian.Uint64(b[end+8*i:])
		if entries[i]&numberMask >= uint64(len(chunks)) {
			return fmt.Errorf("%w: index entry out of range", ErrCorrupt)
		}
	}
	*x = Index{chunks: chunks, entries: entries}
	x.buildFilter()
	return nil
}
