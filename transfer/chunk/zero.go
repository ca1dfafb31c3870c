package chunk

import "bytes"

// zeros is a read-only block for comparisons. 4 KiB fits in the L1 cache.
var zeros [4096]byte

// isZero reports whether all of b is zeros. It returns early on most data.
func isZero(b []byte) bool {
	for len(b) > len(zeros) {
		if !bytes.Equal(b[:len(zeros)], zeros[:]) {
			return false
		}
		b = b[len(zeros):]
	}
	return bytes.Equal(b, zeros[:len(b)])
}
