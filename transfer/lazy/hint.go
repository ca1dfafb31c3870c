package lazy

import (
	"encoding/binary"
	"errors"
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
	mu    sync.Mutex
	seen  []bool // by chunk number; nil unless the disk records
	order []int
	data  int64
}

// Record starts to record the order of reads. Read-ahead, Prefetch and Fill do not count.
func (d *Disk) Record() {
	d.recording.mu.Lock()
	defer d.recording.mu.Unlock()
	d.recording.seen = make([]bool, len(d.extents))
}

// add records a read of consecutive extents, the first of which has the given number.
func (r *recording) add(first int, extents []extent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, e := range extents {
		if n := first + i; r.seen != nil && !r.seen[n] && r.data < maxHintData {
			r.seen[n] = true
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
		data += int64(d.extents[n].Length)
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

// decodeHint reads an untrusted hint for a disk with the given number of chunks. No chunk may occur twice.
func decodeHint(hint []byte, chunks int) (order []int, _ error) {
	if len(hint) == 0 || hint[0] != hintFormat {
		return nil, errBadHint
	}
	seen := make([]bool, chunks)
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
		for rest = rest[n+m:]; length > 0; length, next = length-1, next+1 {
			if seen[next] {
				return nil, errBadHint
			}
			seen[next] = true
			order = append(order, next)
		}
	}
	return order, nil
}
