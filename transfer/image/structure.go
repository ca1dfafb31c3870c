package image

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/bits"

	"loggia/diskformat"
)

// structure is a partition table or filesystem at the start of a raw disk.
type structure struct {
	name      string
	end       int64 // bytes that the disk must have; 0 if unknown
	backupEnd int64 // end of a GPT's backup header
}

var (
	le = binary.LittleEndian
	be = binary.BigEndian
)

func hasMagic(b []byte, offset int, magic string) bool {
	return len(b) >= offset+len(magic) && string(b[offset:offset+len(magic)]) == magic
}

// byteCount returns blocks*blockSize, capped at math.MaxInt64 because both are untrusted.
func byteCount(blocks, blockSize uint64) int64 {
	if hi, lo := bits.Mul64(blocks, blockSize); hi == 0 && lo <= math.MaxInt64 {
		return int64(lo)
	}
	return math.MaxInt64
}

// findStructure recognizes a partition table or filesystem in the first headSize bytes of a file.
func findStructure(head []byte) (structure, bool) {
	b := make([]byte, headSize) // every fixed offset below is in range
	copy(b, head)
	// A GPT without a protective MBR entry is a leftover from earlier use of the disk.
	mbr, protective := readMBR(b)
	if protective {
		for _, sector := range []uint64{diskformat.SectorSize, 4096} {
			if gpt, ok := readGPT(b, sector); ok {
				return gpt, true
			}
		}
	}
	if protective || mbr.end > 0 {
		return mbr, true
	}
	return readFilesystem(b)
}

// readMBR parses an MBR partition table, and reports whether it has a GPT's protective entry. mbr.end is 0 if there is
// no other valid partition.
func readMBR(b []byte) (mbr structure, protective bool) {
	if !hasMagic(b, 510, "\x55\xaa") {
		return mbr, false
	}
	mbr.name = "MBR partition table"
	for i := range 4 {
		entry := b[446+16*i:]
		status := entry[0]
		kind := entry[4]
		start := int64(le.Uint32(entry[8:]))
		sectors := int64(le.Uint32(entry[12:]))
		switch {
		case status&0x7f != 0: // boot code, not a table
			return structure{}, false
		case kind == 0xee:
			protective = true
		case kind != 0 && sectors > 0:
			mbr.end = max(mbr.end, (start+sectors)*diskformat.SectorSize)
		}
	}
	return mbr, protective
}

// readGPTHeader returns the header in the second sector of b, if it is valid.
func readGPTHeader(b []byte, sector uint64) ([]byte, bool) {
	header := bytes.Clone(b[sector : sector+diskformat.SectorSize])
	length := le.Uint32(header[12:])
	sum := le.Uint32(header[16:])
	clear(header[16:20])
	return header, hasMagic(header, 0, "EFI PART") && length >= 92 && length <= diskformat.SectorSize &&
		crc32.ChecksumIEEE(header[:length]) == sum
}

func readGPT(b []byte, sector uint64) (structure, bool) {
	header, ok := readGPTHeader(b, sector)
	if !ok {
		return structure{}, false
	}
	gpt := structure{name: "GPT partition table", end: int64(2 * sector), backupEnd: byteCount(le.Uint64(header[32:])+1, sector)}
	at := byteCount(le.Uint64(header[72:]), sector)
	count := int64(le.Uint32(header[80:]))
	size := int64(le.Uint32(header[84:]))
	if size < 128 || count > (headSize-at)/size { // the entries lie beyond b, so assume that the partitions fill the disk
		gpt.end = byteCount(le.Uint64(header[48:])+1, sector)
		return gpt, true
	}
	for i := range count {
		if entry := b[at+i*size:]; [16]byte(entry) != [16]byte{} {
			gpt.end = max(gpt.end, byteCount(le.Uint64(entry[40:])+1, sector))
		}
	}
	return gpt, true
}

func readFilesystem(b []byte) (structure, bool) {
	found := func(name string, blocks, blockSize uint64) (structure, bool) {
		return structure{name: name + " filesystem", end: byteCount(blocks, blockSize)}, true
	}
	u16 := func(at int) uint64 { return uint64(le.Uint16(b[at:])) }
	u32 := func(at int) uint64 { return uint64(le.Uint32(b[at:])) }
	const ext, iso, btrfs = 1024, 32 << 10, 64 << 10 // superblock offsets
	switch {
	case hasMagic(b, 0, "XFSB"):
		return found("XFS", be.Uint64(b[8:]), uint64(be.Uint32(b[4:])))
	case hasMagic(b, 0, "hsqs") && u16(28) == 4:
		return found("SquashFS", le.Uint64(b[40:]), 1)
	case hasMagic(b, 3, "NTFS    "):
		return found("NTFS", le.Uint64(b[40:]), u16(11))
	case hasMagic(b, 510, "\x55\xaa") && (hasMagic(b, 54, "FAT1") || hasMagic(b, 82, "FAT32")):
		return found("FAT", cmp.Or(u16(19), u32(32)), u16(11))
	case hasMagic(b, ext+56, "\x53\xef") && u32(ext+24) <= 6 && u32(ext+76) <= 1: // block size and revision
		return found("ext", u32(ext+4), 1024<<u32(ext+24))
	case hasMagic(b, iso, "\x01CD001"):
		return found("ISO 9660", u32(iso+80), u16(iso+128))
	case hasMagic(b, 0, "LUKS\xba\xbe"), hasMagic(b, 3, "EXFAT   "), hasMagic(b, 512, "LABELONE"), // LVM
		hasMagic(b, 1024, "\xe2\xe1\xf5\xe0"), hasMagic(b, 1024, "\x10\x20\xf5\xf2"), // EROFS, F2FS
		hasMagic(b, iso+1, "BEA01"), hasMagic(b, btrfs+64, "_BHRfS_M"): // UDF, btrfs
		return structure{name: "filesystem"}, true
	}
	return structure{}, false
}
