package lazy

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
)

// A hint lists chunks in the order of their first read. It numbers the chunks of the manifest from 0, without holes, so
// it is valid for one root only. The byte hintFormat is followed by runs of consecutive chunks. Each run is the distance
// from the end of the previous one as a signed varint, and its length as an unsigned varint.
const hintFormat = 1

// maxHintData limits the guest bytes that a hint covers.
const maxHintData = 2 << 30

var errBadHint = errors.New("the hint is malformed or has an unknown format")

// recording lists the chunks that Read has accessed, cached or not, in the order of their first read.
type recording struct {
	mu      sync.Mutex
	lengths map[int]uint32 // of the chunks in order, by number; nil unless the disk records
	order   []int
	data    int64
}

// Record starts to record the order of reads. Read-ahead, Prefetch and Fill do not count.
func (d *Disk) Record() {
	d.recording.mu.Lock()
	defer d.recording.mu.Unlock()
	d.recording.lengths = map[int]uint32{}
}

// add records a read.
func (r *recording) add(read chunkRun) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, e := range read.extents {
		if n := read.first + i; r.lengths != nil && r.lengths[n] == 0 && r.data < maxHintData {
			r.lengths[n] = e.Length
			r.order = append(r.order, n)
			r.data = r.data + int64(e.Length)
		}
	}
}

// Hint encodes the recorded reads for Prefetch, and returns the guest bytes that they cover. If the hint would exceed
// limit bytes, it omits the last reads.
func (d *Disk) Hint(limit int) (hint []byte, data int64) {
	d.recording.mu.Lock()
	defer d.recording.mu.Unlock()
	hint, count := encodeHint(d.recording.order, limit)
	for _, n := range d.recording.order[:count] {
		data += int64(d.recording.lengths[n])
	}
	return hint, data
}

// encodeHint returns a hint of the first count chunks of order, as many as fit in limit bytes.
func encodeHint(order []int, limit int) (hint []byte, count int) {
	hint = []byte{hintFormat}
	for end := 0; count < len(order); {
		start, length := order[count], 1
		for count+length < len(order) && order[count+length] == start+length {
			length++
		}
		longer := binary.AppendUvarint(binary.AppendVarint(hint, int64(start-end)), uint64(length))
		if len(longer) > limit {
			break
		}
		hint = longer
		end = start + length
		count = count + length
	}
	return hint, count
}

// run is consecutive chunks, by their numbers.
type run struct{ first, count int }

func (r run) end() int { return r.first + r.count }

// decodeHint reads an untrusted hint for a disk with the given number of chunks. No chunk may occur twice. The result has
// no empty run.
func decodeHint(hint []byte, chunks int) (runs []run, _ error) {
	if len(hint) == 0 || hint[0] != hintFormat {
		return nil, errBadHint
	}
	for rest, next := hint[1:], 0; len(rest) > 0; {
		distance, n := binary.Varint(rest)
		if n <= 0 || distance < int64(-next) || distance >= int64(chunks-next) {
			return nil, errBadHint
		}
		next += int(distance)
		length, m := binary.Uvarint(rest[n:])
		if m <= 0 || length > uint64(chunks-next) {
			return nil, errBadHint
		}
		if length > 0 {
			runs = append(runs, run{next, int(length)})
		}
		next += int(length)
		rest = rest[n+m:]
	}
	sorted := slices.SortedFunc(slices.Values(runs), func(a, b run) int { return cmp.Compare(a.first, b.first) })
	for i := 1; i < len(sorted); i++ {
		if sorted[i].first < sorted[i-1].end() {
			return nil, errBadHint
		}
	}
	return runs, nil
}
