package image

import (
	"bytes"
	"math/bits"
	"unicode/utf8"

	"loggia/diskformat"
)

// foreign is a kind of file that is not a readable disk, and what the user can do about it.
type foreign struct{ what, advice string }

func (f foreign) err() error {
	return refuse(diskformat.ErrFormat, "this is %s, which Loggia cannot read as a disk; %s", f.what, f.advice)
}

const (
	convertWithQemu = "convert it with qemu-img convert -O qcow2"
	buildDisk       = "build a disk from it, for example with virt-make-fs, or download the disk image instead"
	checkDownload   = "check the file name or download URL"
	publishAsApp    = "use loggia app publish for software packages"
)

var (
	cpioArchive = foreign{"a cpio archive or initramfs", buildDisk}
	textFile    = foreign{"a text file", checkDownload}
)

var foreignSignatures = []struct {
	offset int
	magic  string
	foreign
}{
	{0, "version https://git-lfs", foreign{"a Git LFS pointer", "fetch the real file with git lfs pull"}},
	{0, "070701", cpioArchive},
	{0, "070702", cpioArchive},
	{0, "070707", cpioArchive},
	{0, "LgBn\x01\x00", foreign{"a Loggia bundle, or its first piece", "use loggia bundle import; join pieces with cat"}},
	{0, "VMA\x00", foreign{"a Proxmox VMA backup", "extract its disks with vma extract"}},
	{0, "\xbe\xba\xfe\xca\x00\x00\x00\x00", foreign{"an ESXi seSparse snapshot", "clone the disk with vmkfstools -i"}},
	{0, "shdw\x00\x00\x00", foreign{"an Apple ASIF image", "convert it to raw with diskutil image"}},
	{0, "sprs\x00\x00\x00", foreign{"an Apple sparse image", "convert it with hdiutil convert -format UDTO"}},
	{0, "encrcdsa", foreign{"an encrypted Apple image", "convert it with hdiutil convert -format UDTO"}},
	{0, "Bochs Virtual HD Image", foreign{"a Bochs image", convertWithQemu}},
	{0, "#!/bin/sh\n#V2.0 Format", foreign{"a cloop image", convertWithQemu}},
	{0, "\x3a\xff\x26\xed", foreign{"an Android sparse image", "convert it with simg2img"}},
	{0, "MSWIM\x00\x00\x00", foreign{"a Windows WIM or ESD archive", "apply it to a disk with DISM or wimapply"}},
	{4, "SignedImage ", foreign{"a Windows FFU image", "apply it to a VHDX with DISM"}},
	{0, "EVF\x09\x0d\x0a\xff\x00", foreign{"an EWF (E01) image", "convert it with ewfexport"}},
	{0, "partclone-image", foreign{"a Partclone (Clonezilla) backup", "restore it to a file with partclone.restore"}},
	{0, "\x00ntfsclone-image", foreign{"an ntfsclone backup", "restore it with ntfsclone --restore-image"}},
	{0, "btrfs-stream\x00", foreign{"a btrfs send stream", "restore it with btrfs receive"}},
	{8, "\xac\xcb\xba\xf5\x02\x00\x00\x00", foreign{"a ZFS send stream", "restore it with zfs receive and publish the volume"}},
	{0, "rbd diff v", foreign{"a Ceph RBD diff", "export the whole image with rbd export"}},
	{0, "rbd image v2\n", foreign{"a Ceph RBD export", "export it with rbd export --export-format 1"}},
	{0, "QEVM\x00\x00\x00", foreign{"a QEMU memory snapshot", "use the machine's disk file"}},
	{0, "LibvirtQemudSave", foreign{"a libvirt memory snapshot", "use the machine's disk file"}},
	{0, "7z\xbc\xaf\x27\x1c", foreign{"a 7z archive", "extract it with 7z x"}},
	{0, "Rar!\x1a\x07", foreign{"a RAR archive", "extract it with unrar x"}},
	{0, "PK\x07\x08PK", foreign{"part of a split zip archive", "join the parts with zip -s 0"}},
	{0, "MSCF\x00\x00\x00\x00", foreign{"a cabinet archive", "extract it with cabextract"}},
	{0, "\x89LZO\x00\r\n", foreign{"an lzop file", "decompress it with lzop -d"}},
	{0, "LZIP\x01", foreign{"an lzip file", "decompress it with lzip -d"}},
	{0, "age-encryption.org/", foreign{"an encrypted file", "decrypt it with age -d"}},
	{0, "Salted__", foreign{"an encrypted file", "decrypt it with openssl enc -d"}},
	{0, "!<arch>\n", foreign{"a Debian package or ar archive", publishAsApp}},
	{0, "\xed\xab\xee\xdb", foreign{"an RPM package", publishAsApp}},
	{0, "\x7fELF", foreign{"an ELF executable", publishAsApp}},
	{514, "HdrS", foreign{"a Linux kernel", checkDownload}},
	{78, "This program cannot be run in DOS mode", foreign{"a Windows executable", publishAsApp}},
	{0, "d8:announce", foreign{"a torrent file", "download the image with a BitTorrent client"}},
	{0, "%PDF-", foreign{"a PDF document", checkDownload}},
	{0, "\x89PNG\r\n", foreign{"a PNG picture", checkDownload}},
	{6, "JFIF\x00", foreign{"a JPEG picture", checkDownload}},
}

// identify recognizes a file by its first bytes.
func identify(head []byte) (foreign, bool) {
	for _, s := range foreignSignatures {
		if hasMagic(head, s.offset, s.magic) {
			return s.foreign, true
		}
	}
	start := bytes.ToLower(bytes.TrimLeft(head[:min(len(head), 1024)], "\ufeff \t\r\n"))
	switch {
	case hasMagic(start, 0, "<!doctype html"), hasMagic(start, 0, "<html"):
		return foreign{"a web page (HTML)", "the download probably returned an error or login page, so check the URL"}, true
	case hasMagic(start, 0, "<") && bytes.Contains(start, []byte("schemas.dmtf.org/ovf")):
		return foreign{"an OVF descriptor", "use the disk file next to it, or pack both into an OVA with tar"}, true
	case hasMagic(start, 0, "<?xml"):
		return foreign{"an XML document", checkDownload}, true
	case isBinaryCpio(head):
		return cpioArchive, true
	case isLZMA(head):
		return foreign{"an lzma file", "decompress it with xz -d"}, true
	case isUTF16(head):
		return foreign{"a UTF-16 text file", checkDownload}, true
	}
	return textFile, isText(head)
}

// identifyFile is like identify, but also samples the rest of the file, because a disk may start with text.
func identifyFile(src diskformat.Source, head []byte) (foreign, bool, error) {
	kind, found := identify(head)
	if !found || kind != textFile {
		return kind, found, nil
	}
	const samples = 8
	for i := range int64(samples) {
		last := src.Size() - int64(len(head))
		b, err := readAt(src, last-last/samples*i, int64(len(head)))
		if err != nil || !isText(b) {
			return foreign{}, false, err
		}
	}
	return kind, true, nil
}

// isText accepts UTF-8, and ASCII with up to 10% of bytes in another encoding.
// One repeated byte is a fill pattern, not text.
func isText(b []byte) bool {
	invalid := 0
	for _, r := range string(b) {
		if r < ' ' && (r < '\t' || r > '\r') && r != '\x1b' {
			return false
		}
		if r == utf8.RuneError {
			invalid++
		}
	}
	return len(b) > 0 && invalid <= len(b)/10 && bytes.Count(b, b[:1]) < len(b)
}

// isUTF16 recognizes Latin text with a byte order mark, which Windows PowerShell writes.
func isUTF16(b []byte) bool {
	if !hasMagic(b, 0, "\xff\xfe") && !hasMagic(b, 0, "\xfe\xff") {
		return false
	}
	narrow := bytes.ReplaceAll(b[2:], []byte{0}, nil)
	return len(narrow) >= len(b)/3 && isText(narrow)
}

// isLZMA recognizes the header of a .lzma file, which has no magic: the default properties, a dictionary size that is
// a power of two, and a length that is unknown or plausible.
func isLZMA(b []byte) bool {
	if len(b) < 13 || !hasMagic(b, 0, "\x5d\x00\x00") {
		return false
	}
	length := int64(le.Uint64(b[5:]))
	return bits.OnesCount32(le.Uint32(b[1:])) == 1 && (length == -1 || length > 0 && length <= diskformat.DefaultMaxSize)
}

// isBinaryCpio recognizes cpio's default format. Its magic is short, so the first name is checked too.
func isBinaryCpio(b []byte) bool {
	const nameSizeAt, nameAt = 20, 26
	if len(b) <= nameAt || !hasMagic(b, 0, "\xc7\x71") {
		return false
	}
	n := bytes.IndexByte(b[nameAt:], 0)
	return n > 0 && n+1 == int(le.Uint16(b[nameSizeAt:]))
}
