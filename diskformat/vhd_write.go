package diskformat

import (
	"encoding/binary"
	"io"
	"time"
)

// FixedVHD presents a disk as a fixed VHD: its guest bytes followed by a footer ("Virtual Hard Disk Image Format
// Specification", version 1.0, 2006). The output is deterministic.
type FixedVHD struct {
	disk   io.ReaderAt
	size   int64
	footer [SectorSize]byte
}

// vhdEpoch is the origin of VHD timestamps.
var vhdEpoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// NewFixedVHD presents the first size bytes of disk as a VHD. size must be a multiple of SectorSize.
func NewFixedVHD(disk io.ReaderAt, size int64, id [16]byte, made time.Time) (*FixedVHD, error) {
	if err := checkSize("vhd: size", size, Options{MaxSize: DefaultMaxSize}); err != nil {
		return nil, err
	}
	v := &FixedVHD{disk: disk, size: size}
	fillVHDFooter(v.footer[:], size, id, made)
	return v, nil
}

// newVHDFooter returns the footer for a fixed VHD file.
func newVHDFooter(size int64, id [16]byte, made time.Time) ([]byte, error) {
	if err := checkSize("vhd: size", size, Options{MaxSize: vhdWriteMax}); err != nil {
		return nil, err
	}
	b := make([]byte, SectorSize)
	fillVHDFooter(b, size, id, made)
	return b, nil
}

// fillVHDFooter writes the footer of a fixed disk into b, which must be zeroed.
func fillVHDFooter(b []byte, size int64, id [16]byte, made time.Time) {
	copy(b, vhdCookie)
	binary.BigEndian.PutUint32(b[8:], 2)            // features: reserved, always set
	binary.BigEndian.PutUint32(b[12:], 0x0001_0000) // file format version
	binary.BigEndian.PutUint64(b[16:], 1<<64-1)     // data offset: none
	binary.BigEndian.PutUint32(b[24:], uint32(max(0, made.Sub(vhdEpoch)/time.Second)))
	copy(b[28:], "win ")                            // creator: with other values, some readers round the size to the geometry
	binary.BigEndian.PutUint32(b[32:], 0x0001_0000) // creator version
	copy(b[36:], "Wi2k")                            // creator host OS: with some other values, readers use the geometry's size
	binary.BigEndian.PutUint64(b[40:], uint64(size))
	binary.BigEndian.PutUint64(b[48:], uint64(size))
	cylinders, heads, sectors := vhdGeometry(size / SectorSize)
	binary.BigEndian.PutUint16(b[56:], cylinders)
	b[58], b[59] = heads, sectors
	binary.BigEndian.PutUint32(b[60:], vhdFixed)
	copy(b[68:], id[:])
	binary.BigEndian.PutUint32(b[64:], vhdSum(b, 64))
}

// vhdGeometry rounds a size to cylinders, heads and sectors, as the specification prescribes. The footer also has the
// exact size.
func vhdGeometry(total int64) (cylinders uint16, heads, sectors byte) {
	total = min(total, 65535*16*255)
	var rest int64
	switch {
	case total >= 65535*16*63:
		heads = 16
		sectors = 255
		rest = total / 255
	default:
		sectors = 17
		rest = total / 17
		h := max((rest+1023)/1024, 4)
		if rest >= h*1024 || h > 16 {
			sectors = 31
			h = 16
			rest = total / 31
		}
		if rest >= h*1024 {
			sectors = 63
			h = 16
			rest = total / 63
		}
		heads = byte(h)
	}
	return uint16(rest / int64(heads)), heads, sectors
}

// Size is the length of the file in bytes.
func (v *FixedVHD) Size() int64 { return v.size + SectorSize }

func (v *FixedVHD) ReadAt(p []byte, off int64) (int, error) {
	n, eof, err := clip(p, off, v.Size())
	if err != nil || n == 0 {
		return 0, orEOF(err, eof)
	}
	done := 0
	if off < v.size {
		part := p[:min(int64(n), v.size-off)]
		got, err := v.disk.ReadAt(part, off)
		if got < len(part) {
			if err == nil || err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return got, err
		}
		done = got
	}
	if done < n {
		done += copy(p[done:n], v.footer[off+int64(done)-v.size:])
	}
	return done, orEOF(nil, eof)
}
