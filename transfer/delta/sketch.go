package delta

import "slices"

// Sketches only guide the encoder. They are not part of the format and may change.
const (
	sketchSize      = 8
	sampleBits      = 7 // one window in 128 is sampled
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

// sketch returns the smallest distinct fingerprints of a chunk's 32-byte windows, in buf. Two chunks share about the
// same fraction of their sketches as of their content.
func sketch(buf *[sketchSize + 1]uint64, data []byte) []uint64 {
	smallest := buf[:0]
	var hash uint64
	for _, b := range data {
		if hash = hash<<2 + gear[b]; hash>>(64-sampleBits) != 0 {
			continue
		}
		fingerprint := hash * 0x9e3779b97f4a7c15 >> (64 - fingerprintBits)
		if len(smallest) == sketchSize && fingerprint >= smallest[sketchSize-1] {
			continue
		}
		if i, found := slices.BinarySearch(smallest, fingerprint); !found {
			smallest = slices.Insert(smallest, i, fingerprint)
			smallest = smallest[:min(len(smallest), sketchSize)]
		}
	}
	return smallest
}
