package image

import (
	"encoding/binary"
	"math"
	"testing"
)

func TestSizeOfAnXFSFilesystem(t *testing.T) {
	for blocks, want := range map[uint64]int64{256: 1 << 20, 1 << 51: math.MaxInt64, 1 << 60: math.MaxInt64} {
		head := make([]byte, 1<<20)
		copy(head, "XFSB")
		binary.BigEndian.PutUint32(head[4:], 4096)
		binary.BigEndian.PutUint64(head[8:], blocks)
		if got, ok := readFilesystem(head); !ok || got.end != want {
			t.Errorf("%d blocks: got %+v, want the end at %d", blocks, got, want)
		}
	}
}
