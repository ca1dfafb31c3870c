package feedformat

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
)

const incusMetadata = `architecture: "%[1]s"
creation_date: %[2]d
properties:
  architecture: "%[1]s"
  description: "%[3]s %[4]s"
  os: "%[3]s"
  release: "%[4]s"
`

// IncusMetadata returns the metadata archive of an Incus or LXD image. It names the image and the version, because
// those clients reject a server that lists one fingerprint twice.
func IncusMetadata(id Identity) []byte {
	return IncusArchive(fmt.Appendf(nil, incusMetadata, id.KernelArchitecture(), id.Created, id.Image, id.Version))
}

// IncusArchive returns a metadata archive with the given metadata.yaml, which must be shorter than 60 KiB.
func IncusArchive(text []byte) []byte {
	size := int64(len(text))
	return storedXZ(slices.Concat(tarHeader("metadata.yaml", 0o644, 0, size), text, tarSuffix(size)))
}

// IncusOS returns the "os" of an image. Incus treats a guest as Windows if and only if this contains "windows".
func IncusOS(image string, isWindows bool) string {
	switch image = strings.ToLower(image); {
	case isWindows == strings.Contains(image, "windows"):
		return image
	case isWindows:
		return "windows " + image
	default:
		return strings.ReplaceAll(image, "windows", "win")
	}
}

// storedXZ returns an xz file that holds 1 to 65,536 bytes in one uncompressed LZMA2 chunk.
func storedXZ(data []byte) []byte {
	checksum := func(b []byte) []byte { return binary.LittleEndian.AppendUint32(nil, crc32.ChecksumIEEE(b)) }
	pad := func(b []byte) []byte { return append(b, make([]byte, -len(b)&3)...) }

	flags := []byte{0, 1}                       // the check is CRC-32
	header := []byte{2, 0, 0x21, 1, 8, 0, 0, 0} // 12 bytes; one filter, LZMA2 with a 64 KiB dictionary
	chunk := binary.BigEndian.AppendUint16([]byte{1}, uint16(len(data)-1))
	block := slices.Concat(header, checksum(header), chunk, data, []byte{0})

	index := binary.AppendUvarint([]byte{0, 1}, uint64(len(block)+crc32.Size))
	index = pad(binary.AppendUvarint(index, uint64(len(data))))
	footer := append(binary.LittleEndian.AppendUint32(nil, uint32(len(index)/4)), flags...)

	return slices.Concat([]byte("\xfd7zXZ\x00"), flags, checksum(flags), pad(block), checksum(data),
		index, checksum(index), checksum(footer), footer, []byte("YZ"))
}
