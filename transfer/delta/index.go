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

	// A base chunk matches if the new chunks contain minMatch of its fingerprints, because a single one is usually
	// boilerplate. Matches that are at most maxGap chunks apart form a run, which is used if it has minShared
	// fingerprints in total. Gaps of up to maxFill chunks in a run are used too, because they often hold similar data
	// that the sketches missed.
	minMatch  = 2
	minShared = 6
	maxGap    = 8
	maxFill   = 3
)

// Index finds the chunks of a base that resemble new chunks. It covers the chunks of one window that the target disk no
// longer uses, in at most 13 MiB. Once it is complete, it is safe for concurrent use.
type Index struct {
	chunks   []chunk.Ref // in disk order
	entries  []uint64    // fingerprint<<numberBits | position in chunks; sorted once complete
	filter   []byte      // a bit for each fingerprint, by filterBit; saves most searches in entries
	sketched int         // number of chunks processed so far
	buf      []byte
}

// NewIndex reads the manifests of a window. Call Step until the index is complete.
func NewIndex(ctx context.Context, base, target Disk, w Window) (*Index, error) {
	chunks, err := replaced(ctx, base, target, w)
	if err != nil {
		return nil, err
	}
	return &Index{chunks: slices.Clone(chunks), entries: make([]uint64, 0, sketchSize*len(chunks))}, nil
}

// Complete reports whether the index is ready for an Encoder.
func (x *Index) Complete() bool { return x.sketched == len(x.chunks) }

// Step reads and sketches the next 4 MiB of the base. After an error (ErrBase, or ctx's) it can be called again.
func (x *Index) Step(ctx context.Context, base Reader) error {
	if x.Complete() {
		return nil
	}
	end := x.sketched
	size := 0
	for ; end < len(x.chunks) && size+int(x.chunks[end].Length) <= stepBytes; end++ {
		size += int(x.chunks[end].Length)
	}
	x.buf = resize(x.buf, size)
	if err := baseError(ctx, base.ReadChunks(ctx, x.chunks[x.sketched:end], x.buf)); err != nil {
		return err
	}
	var scratch [sketchSize]uint64
	for data := x.buf; x.sketched < end; x.sketched++ {
		n := x.chunks[x.sketched].Length
		for _, fingerprint := range sketch(&scratch, data[:n]) {
			x.entries = append(x.entries, fingerprint<<numberBits|uint64(x.sketched))
		}
		data = data[n:]
	}
	if x.Complete() {
		slices.Sort(x.entries)
		x.entries = slices.CompactFunc(x.entries, func(a, b uint64) bool { return a>>numberBits == b>>numberBits })
		x.buf = nil
		x.buildFilter()
	}
	return nil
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

	selectRuns(shared)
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
		common += shared[number] * int(out[i].Length) / sketchSize
	}
	return out, common
}

// selectRuns applies minMatch, minShared and maxFill to shared, which counts the common fingerprints by base chunk. An
// isolated weak match would make both sides read and decompress a whole frame of the base to save a few bytes.
func selectRuns(shared map[uint64]int) {
	maps.DeleteFunc(shared, func(_ uint64, n int) bool { return n < minMatch })
	for rest := slices.Sorted(maps.Keys(shared)); len(rest) > 0; {
		n := 1
		sum := shared[rest[0]]
		for ; n < len(rest) && rest[n]-rest[n-1] <= maxGap; n++ {
			sum += shared[rest[n]]
		}
		for i, number := range rest[:n] {
			if sum < minShared {
				delete(shared, number)
			} else if i > 0 && number-rest[i-1] <= maxFill+1 {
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
		return nil, fmt.Errorf("the index covers only %d of %d chunks", x.sketched, len(x.chunks))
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
	*x = Index{chunks: chunks, entries: entries, sketched: len(chunks)}
	x.buildFilter()
	return nil
}
