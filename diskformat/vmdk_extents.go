package diskformat

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

const (
	vmdkMaxExtents     = 4096
	vmdkMaxText        = 1 << 20 // bytes of a descriptor file
	vmdkCachedExtents  = 4       // sparse extents whose tables are in memory at once
	vmdkMaxSectorsBits = 40      // of a sector count in an extent line, so that sums cannot overflow
)

// VMDKDescriptor is the text file of a flat or split VMDK. The data is in the extent files that it names.
type VMDKDescriptor struct{ extents []vmdkExtent }

type vmdkExtent struct {
	name         string // empty for an extent of zeros
	sparse       bool
	size, offset int64 // in bytes
}

// IsVMDKDescriptor reports whether a file that starts with head is a VMDK descriptor.
func IsVMDKDescriptor(head []byte) bool {
	head = bytes.TrimPrefix(head, []byte(byteOrderMark))
	if bytes.HasPrefix(head, []byte(vmdkDescriptorMagic)) {
		return true
	}
	text, _ := parseVMDKText(head[:min(len(head), SectorSize)]) // the last line may be incomplete
	return text.fields["version"] != "" && text.fields["cid"] != ""
}

// ParseVMDKDescriptor reads a descriptor file. Extent names that contain a directory are refused.
func ParseVMDKDescriptor(src Source) (*VMDKDescriptor, error) {
	d := &VMDKDescriptor{}
	if err := d.parse(src); err != nil {
		return nil, inVMDK("descriptor", err)
	}
	return d, nil
}

func (d *VMDKDescriptor) parse(src Source) error {
	if src.Size() > vmdkMaxText {
		return refuse(ErrInconsistent, "length %d: must be at most %d", src.Size(), vmdkMaxText)
	}
	b := make([]byte, src.Size())
	if err := readFull(src, b, 0); err != nil {
		return err
	}

	text, err := parseVMDKText(b)
	if err != nil {
		return err
	}
	if err := text.checkStandalone(); err != nil {
		return err
	}
	if n := len(text.extents); n == 0 || n > vmdkMaxExtents {
		return refuse(ErrInconsistent, "%d extents: must be 1 to %d", n, vmdkMaxExtents)
	}

	seen := map[string]bool{}
	for _, line := range text.extents {
		e, err := parseVMDKExtent(line)
		if err == nil && e.name != "" && seen[e.name] {
			err = refuse(ErrInconsistent, "the file is used twice")
		}
		if err != nil {
			return fmt.Errorf("extent %.80q: %w", line, err)
		}
		seen[e.name] = true
		d.extents = append(d.extents, e)
	}
	return nil
}

func parseVMDKExtent(line string) (vmdkExtent, error) {
	malformed := refuse(ErrInconsistent, `must be RW|RDONLY SECTORS TYPE "NAME" [OFFSET]`)
	head, rest, _ := strings.Cut(line, `"`)
	name, tail, quoted := strings.Cut(rest, `"`)
	fields := strings.Fields(head)
	if len(fields) != 3 || fields[0] == "NOACCESS" {
		return vmdkExtent{}, malformed
	}
	sectors, sizeErr := strconv.ParseUint(fields[1], 10, vmdkMaxSectorsBits)
	offset, offsetErr := strconv.ParseUint("0"+strings.TrimSpace(tail), 10, vmdkMaxSectorsBits)
	kind := fields[2]
	e := vmdkExtent{sparse: kind == "SPARSE", size: int64(sectors) * SectorSize, offset: int64(offset) * SectorSize}
	switch {
	case sizeErr != nil || offsetErr != nil || sectors == 0 || e.sparse && offset != 0:
		return e, malformed
	case kind == "ZERO":
		return e, nil
	case !quoted || name == "":
		return e, malformed
	case kind != "FLAT" && kind != "VMFS" && !e.sparse:
		return e, refuse(ErrUnsupported, "type must be FLAT, VMFS, SPARSE or ZERO: convert the disk with qemu-img")
	case strings.ContainsAny(name, `/\`) || name == "." || name == "..":
		return e, refuse(ErrExternal, "must be a file in the same directory as the descriptor")
	}
	e.name = name
	return e, nil
}

// Files returns the names of the extent files.
func (d *VMDKDescriptor) Files() []string {
	var names []string
	for _, e := range d.extents {
		if e.name != "" {
			names = append(names, e.name)
		}
	}
	return names
}

// Open joins the extents into one disk. It calls open once for each of Files; the caller closes them.
func (d *VMDKDescriptor) Open(open func(name string) (Source, error), o Options) (Disk, error) {
	o = o.withDefaults()
	if o.Format != Auto && o.Format != VMDK {
		return nil, fmt.Errorf("%w: declared %s, detected %s", ErrFormat, o.Format, VMDK)
	}

	parsed := newCache[*sparseExtent, Disk](vmdkCachedExtents)
	var pieces []Piece
	var size int64
	for _, e := range d.extents {
		size += e.size
		if err := checkSize("vmdk descriptor: size", size, o); err != nil {
			return nil, err
		}
		if e.name == "" {
			continue
		}

		src, err := open(e.name)
		if err == nil && e.sparse {
			src, err = newSparseExtent(src, parsed, o)
		}
		if err == nil && src.Size() < e.offset+e.size {
			err = refuse(ErrTruncated, "has %d of %d bytes", src.Size(), e.offset+e.size)
		}
		if err != nil {
			return nil, inVMDK(fmt.Sprintf("extent %.80q", e.name), err)
		}
		pieces = append(pieces, Piece{At: size - e.size, Length: e.size, Source: src, Offset: e.offset})
	}

	return &raw{src: Assemble(size, pieces...), size: size, format: VMDK}, nil
}

// sparseExtent is the guest bytes of one sparse extent file. The extents of a disk share a cache of
// parsed tables, so memory use does not grow with their number.
type sparseExtent struct {
	src     Source
	header  *vmdkHeader
	deflate Deflate
	parsed  *cache[*sparseExtent, Disk]
	first   extent // the first run of data; lets a search skip empty extents without parsing them again
}

func newSparseExtent(src Source, parsed *cache[*sparseExtent, Disk], o Options) (Source, error) {
	magic := make([]byte, len(vmdkMagic))
	if err := readFull(src, magic, 0); err != nil {
		return nil, err
	}
	if string(magic) != vmdkMagic {
		return nil, refuse(ErrInconsistent, "magic %q: must be %q", magic, vmdkMagic)
	}
	header, err := readVMDKHeader(src, o)
	if err != nil {
		return nil, err
	}
	if header.descriptorAt > 0 && header.descriptor > 0 {
		// A descriptor of its own is unusual. It must not hide that the extent needs a parent.
		if err := header.readDescriptor(src); err != nil && !errors.Is(err, errLoneExtent) {
			return nil, err
		}
	}
	e := &sparseExtent{src: src, header: header, deflate: o.Deflate, parsed: parsed}
	d, err := e.disk()
	if err != nil {
		return nil, err
	}
	e.first.begin, e.first.end, err = d.NextData(0)
	return e, err
}

func (e *sparseExtent) disk() (Disk, error) {
	return e.parsed.get(e, func() (Disk, error) { return newVMDK(e.src, e.header, e.deflate) })
}

func (e *sparseExtent) Size() int64 { return e.header.size }

func (e *sparseExtent) ReadAt(p []byte, off int64) (int, error) {
	d, err := e.disk()
	if err != nil {
		return 0, err
	}
	return d.ReadAt(p, off)
}

func (e *sparseExtent) nextData(off int64) (start, end int64, err error) {
	if off <= e.first.begin {
		return e.first.begin, e.first.end, nil
	}
	d, err := e.disk()
	if err != nil {
		return 0, 0, err
	}
	return d.NextData(off)
}
