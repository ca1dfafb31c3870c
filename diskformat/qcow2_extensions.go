package diskformat

import "bytes"

// The header extensions that affect reading. The format allows ignoring all others.
const (
	extensionEnd      = 0
	extensionFeatures = 0x6803f857
	extensionCrypto   = 0x0537be77
	extensionDataFile = 0x44415441
)

// A feature name table has entries of featureEntry bytes: kind, bit, name.
const featureEntry = 48

// qcow2Extensions parses the header extensions at offset off of the first cluster. It rejects those that need another
// file or encryption, and returns the image's names for its incompatible feature bits.
func qcow2Extensions(first []byte, off int) (map[int]string, error) {
	names := make(map[int]string)
	for len(first)-off >= 8 {
		kind := be32(first, off)
		length := int64(be32(first, off+4))
		off += 8
		if kind == extensionEnd {
			return names, nil
		}
		if length > int64(len(first)-off) {
			return nil, refuse(ErrInconsistent, "extension %#08x: length %d: must end within the first cluster", kind, length)
		}
		switch kind {
		case extensionDataFile:
			return nil, refuse(ErrExternal, "extension %#08x (external data file): make one file with qemu-img convert", kind)
		case extensionCrypto:
			return nil, refuse(ErrEncrypted, "extension %#08x (full disk encryption): decrypt the image with qemu-img convert", kind)
		case extensionFeatures:
			nameFeatures(names, first[off:off+int(length)])
		}
		off += int(length+7) &^ 7
	}
	return names, nil
}

// nameFeatures reads a feature name table.
func nameFeatures(names map[int]string, table []byte) {
	for ; len(table) >= featureEntry; table = table[featureEntry:] {
		if table[0] != 0 || table[1] > 63 { // 0: incompatible features
			continue
		}
		name, _, _ := bytes.Cut(table[2:featureEntry], []byte{0})
		names[int(table[1])] = string(name)
	}
}
