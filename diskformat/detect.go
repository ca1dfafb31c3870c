package diskformat

import (
	"bytes"
	"fmt"
	"strings"
)

// signature is a format's magic bytes at a fixed offset.
type signature struct {
	format Format
	offset int64 // negative: relative to the end of the file
	magic  string
}

// signatures lists the container formats. Unsupported ones are included so that they are not mistaken for raw disks.
// LUKS, file systems and archives are deliberately absent, because a raw disk may start with them.
func signatures() []signature {
	return []signature{
		{QCOW2, 0, "QFI\xfb"},
		{VHD, 0, vhdCookie},
		{VHD, -SectorSize, vhdCookie},
		{VHDX, 0, vhdxFileMagic},
		{VMDK, 0, vmdkMagic},
		{VMDK, 0, vmdkESXMagic},
		{VDI, 0x40, vdiMagic},
		{"qed", 0, "QED\x00"},
		{"parallels", 0, "WithoutFreeSpace"},
		{"parallels", 0, "WithouFreSpacExt"},
		{"dmg", -SectorSize, "koly"},
	}
}

// detect identifies the format by its signature and checks it against the declared format.
func detect(r Source, declared Format) (Format, error) {
	if declared != Auto && !declared.Readable() {
		return "", fmt.Errorf("%w: declared %q: must be %s", ErrFormat, string(declared), formatNames)
	}
	found, err := Detect(r)
	if err != nil {
		return "", err
	}
	switch {
	case declared != Auto && declared != found:
		return "", fmt.Errorf("%w: declared %s, detected %s", ErrFormat, declared, found)
	case found.Readable():
		return found, nil
	}
	return "", fmt.Errorf("%w: detected %s: must be %s", ErrFormat, found, formatNames)
}

const formatNames = "raw, qcow2, vhd, vhdx, vmdk or vdi"

// Readable reports whether Open reads the format.
func (f Format) Readable() bool {
	return f == Raw || f == QCOW2 || f == VHD || f == VHDX || f == VMDK || f == VDI
}

// Detect returns the format whose signature the file carries, which need not be Readable. A signature
// at the start takes precedence over one at the end. A file without any is raw.
func Detect(r Source) (Format, error) {
	head := make([]byte, min(SectorSize, r.Size()))
	if err := readFull(r, head, 0); err != nil {
		return "", err
	}
	tail := make([]byte, len(head))
	if err := readFull(r, tail, r.Size()-int64(len(tail))); err != nil {
		return "", err
	}
	for _, s := range signatures() {
		if s.offset >= 0 && bytes.HasPrefix(head[min(s.offset, int64(len(head))):], []byte(s.magic)) {
			return s.format, nil
		}
	}
	if IsVMDKDescriptor(head) {
		return VMDK, nil
	}
	for _, s := range signatures() {
		if s.offset < 0 && len(tail) == SectorSize && strings.HasPrefix(string(tail), s.magic) {
			return s.format, nil
		}
	}
	return Raw, nil
}
