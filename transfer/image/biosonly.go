package image

import (
	"cmp"
	"io"
	"slices"

	"loggia/diskformat"
)

// Partition types of a GPT, in the byte order of the disk.
const (
	gptUnused      = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	gptEFISystem   = "\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b"
	gptBIOSBoot    = "Hah!IdontNeedEFI"
	gptFreeBSDBoot = "\x9d\x6b\xbd\x83\x41\x7f\xdc\x11\xbe\x0b\x00\x15\x60\xb8\x4f\x0f"

	gptLegacyBootable = 1 << 2 // an attribute, by which syslinux finds its partition
	maxGPTEntryBytes  = 128 << 10
)

// BIOSOnly reports whether a disk is partitioned so that a BIOS can boot it and UEFI cannot. It has no EFI system
// partition, and either an MBR partition table, or a GPT with a partition for a BIOS boot loader. BIOSOnly returns false
// if the table cannot be read.
func BIOSOnly(disk io.ReaderAt) bool {
	b, ok := readExactly(disk, 0, diskformat.SectorSize)
	if !ok {
		return false
	}
	for i := range 4 {
		if b[446+16*i+4] == 0xef {
			return false
		}
	}
	mbr, protective := readMBR(b)
	if protective {
		return gptIsBIOSOnly(disk)
	}
	if mbr.end == 0 || hasMagic(b, 3, "NTFS    ") {
		return false
	}
	for entry := range slices.Chunk(b[446:510], 16) {
		if isFAT(entry[4]) && hasEFIDirectory(disk, int64(le.Uint32(entry[8:]))*diskformat.SectorSize) {
			return false
		}
	}
	return true
}

// isFAT reports whether the type of an MBR partition is that of a FAT file system.
func isFAT(kind byte) bool {
	return slices.Contains([]byte{0x01, 0x04, 0x06, 0x0b, 0x0c, 0x0e}, kind)
}

func readExactly(disk io.ReaderAt, offset, size int64) ([]byte, bool) {
	if offset < 0 || offset > 1<<60 {
		return nil, false
	}
	b := make([]byte, size)
	n, _ := disk.ReadAt(b, offset)
	return b, n == len(b)
}

// gptIsBIOSOnly knows only sectors of 512 bytes, since a BIOS boots from no others.
func gptIsBIOSOnly(disk io.ReaderAt) bool {
	const sector = diskformat.SectorSize
	start, ok := readExactly(disk, 0, 2*sector)
	if !ok {
		return false
	}

	header, ok := readGPTHeader(start, sector)
	count := int64(le.Uint32(header[80:]))
	size := int64(le.Uint32(header[84:]))
	if !ok || size < 128 || count > maxGPTEntryBytes/size {
		return false
	}

	entries, ok := readExactly(disk, byteCount(le.Uint64(header[72:]), sector), count*size)
	if !ok {
		return false
	}

	forBIOS := false
	var offsets []int64
	for entry := range slices.Chunk(entries, int(size)) {
		switch string(entry[:16]) {
		case gptUnused:
		case gptEFISystem:
			return false
		case gptBIOSBoot, gptFreeBSDBoot:
			forBIOS = true
		default:
			forBIOS = forBIOS || le.Uint64(entry[48:])&gptLegacyBootable != 0
			offsets = append(offsets, byteCount(le.Uint64(entry[32:]), sector))
		}
	}

	return forBIOS && !slices.ContainsFunc(offsets, func(offset int64) bool { return hasEFIDirectory(disk, offset) })
}

// hasEFIDirectory reports whether a partition holds a FAT file system with the directory EFI among the first entries of
// its root. UEFI firmware boots from that whatever the partition's type.
func hasEFIDirectory(disk io.ReaderAt, partition int64) bool {
	const entrySize, entries, directory = 32, 512, 0x10
	b, ok := readExactly(disk, partition, diskformat.SectorSize)
	if !ok {
		return false
	}
	isFAT32 := hasMagic(b, 82, "FAT32")
	if !isFAT32 && !hasMagic(b, 54, "FAT1") {
		return false
	}
	tableSectors := cmp.Or(int64(le.Uint16(b[22:])), int64(le.Uint32(b[36:])))
	rootSector := int64(le.Uint16(b[14:])) + int64(b[16])*tableSectors
	if isFAT32 {
		rootSector += (int64(le.Uint32(b[44:])) - 2) * int64(b[13]) // clusters are numbered from 2
	}
	root, ok := readExactly(disk, partition+rootSector*int64(le.Uint16(b[11:])), entries*entrySize)
	if !ok {
		return false
	}
	for entry := range slices.Chunk(root, entrySize) {
		if hasMagic(entry, 0, "EFI        ") && entry[11]&directory != 0 {
			return true
		}
	}
	return false
}
