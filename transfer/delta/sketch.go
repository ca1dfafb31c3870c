package delta

import "slices"

// Sketches only guide the encoder. They are not part of the format and may change.
const (
	maxSketch       = 32
	windowBytes     = 32
	sampleLimit     = 1 << (64 - 8) // a window is sampled if its hash is lower: 1 in 256
	fingerprintBits = 40
)

// gear holds the SplitMix64 sequence.
var gear = func() (table [256]uint64) {
	for i := range table {
		z := uint64(i+1) * 0x9e3779b97f4a7c15
		z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		table[i] = z ^ z>>31
	}
	return table
}()

// sketch returns up to len(buf) fingerprints of a chunk, in buf: that of the first sampled window in each equal part.
// It therefore reads little of the chunk, and data that contains a given fraction of the chunk has about the same
// fraction of its fingerprints.
func sketch(buf []uint64, data []byte) []uint64 {
	found := buf[:0]
	// A chunk that is short or mostly zeros needs a second pass, which skips nothing.
	for _, stride := range []int{len(data) / len(buf), 0} {
		for at := 0; len(found) < len(buf); at = max(at, len(found)*stride) {
			fingerprint, n := nextSample(data[at:])
			at += n
			if n == 0 {
				break
			}
			if !slices.Contains(found, fingerprint) {
				found = append(found, fingerprint)
			}
		}
	}
	return found
}

// nextSample returns the fingerprint and the end offset of the first sampled window in data, or zeros if there is none.
// Whether a window is sampled depends only on its bytes.
func nextSample(data []byte) (fingerprint uint64, end int) {
	var hash uint64
	for i, b := range data {
		hash = hash<<2 + gear[b]
		if hash < sampleLimit && i >= windowBytes-1 {
			return hash * 0x9e3779b97f4a7c15 >> (64 - fingerprintBits), i + 1
		}
	}
	return 0, 0
}
