package diskformat

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"
)

// tinyVDI has 4 blocks of 512 bytes: stored second, unallocated, zero, stored first.
func tinyVDI() []byte {
	b := append(make([]byte, 1024), append(bytes.Repeat([]byte{1}, 512), bytes.Repeat([]byte{2}, 512)...)...)
	copy(b[0x40:], vdiMagic)
	for at, v := range map[int]uint32{
		vdiVersionAt: 0x10001, vdiTypeAt: vdiDynamic, vdiMapAt: 512, vdiDataAt: 1024, vdiSectorSizeAt: 512,
		vdiDiskSizeAt: 2048, vdiBlockSizeAt: 512, vdiBlocksAt: 4, 512: 1, 516: 0xffffffff, 520: vdiZeroBlock, 524: 0,
	} {
		binary.LittleEndian.PutUint32(b[at:], v)
	}
	return b
}

func TestVDIRefused(t *testing.T) {
	for name, test := range map[string]struct {
		at    int
		value uint32
		want  error
	}{
		"valid":          {vdiTypeAt, vdiFixed, nil},
		"differencing":   {vdiTypeAt, 4, ErrExternal},
		"version":        {vdiVersionAt, 2, ErrUnsupported},
		"no block size":  {vdiBlockSizeAt, 0, ErrInconsistent},
		"too few blocks": {vdiBlocksAt, 3, ErrInconsistent},
		"data over map":  {vdiDataAt, 512, ErrInconsistent},
		"huge":           {vdiDiskSizeAt + 4, 1 << 31, ErrTooLarge},
		"shared block":   {516, 1, ErrInconsistent},
		"missing block":  {516, 2, ErrTruncated},
	} {
		b := tinyVDI()
		binary.LittleEndian.PutUint32(b[test.at:], test.value)
		if _, err := New(bytes.NewReader(b), Options{}); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

func FuzzVDI(f *testing.F) {
	f.Add(tinyVDI())
	f.Fuzz(func(t *testing.T, b []byte) { exercise(t, b, Options{Format: VDI, MaxSize: fuzzDisk}) })
}
