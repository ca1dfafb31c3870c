package diskformat

import (
	"bytes"
	"strconv"
	"strings"
)

const (
	vmdkDescriptorMagic = "# Disk DescriptorFile"
	vmdkMaxDescriptor   = 64 << 10
	vmdkNoParent        = "ffffffff"
	byteOrderMark       = "\ufeff"
)

var errLoneExtent = refuse(ErrExternal, "this is one extent of a split disk: use its descriptor, the small .vmdk file")

// readDescriptor reads the embedded descriptor. It never opens the files that the descriptor names.
func (h *vmdkHeader) readDescriptor(src Source) error {
	switch {
	case h.descriptorAt == 0 || h.descriptor == 0:
		return inVMDK("header: descriptor_offset 0", errLoneExtent)
	case h.descriptor > vmdkMaxDescriptor:
		return inVMDK("header", refuse(ErrInconsistent, "descriptor_size %d bytes: must be at most %d", h.descriptor, vmdkMaxDescriptor))
	case h.descriptorAt > src.Size()-h.descriptor:
		return inVMDK("header", refuse(ErrTruncated, "descriptor_offset %d: %d bytes end beyond the file's %d",
			h.descriptorAt, h.descriptor, src.Size()))
	}
	b := make([]byte, h.descriptor)
	if err := readFull(src, b, h.descriptorAt); err != nil {
		return inVMDK("descriptor", err)
	}
	if b[0] == 0 {
		return inVMDK("descriptor", errLoneExtent)
	}
	text, err := parseVMDKText(b)
	if err == nil {
		err = text.check(h)
	}
	if err != nil {
		return inVMDK("descriptor", err)
	}
	return nil
}

// checkVMDKText returns the error for a file that contains only a descriptor.
func checkVMDKText(src Source) error {
	b := make([]byte, min(vmdkMaxDescriptor, src.Size()))
	if err := readFull(src, b, 0); err != nil {
		return inVMDK("descriptor", err)
	}
	text, err := parseVMDKText(b)
	if err != nil {
		return inVMDK("descriptor", err)
	}
	return inVMDK("descriptor", refuse(ErrExternal, "createType %q: the data is in separate extent files: "+
		"put them in one archive with this descriptor, or convert the disk with qemu-img", text.fields["createtype"]))
}

// vmdkText is a parsed descriptor.
type vmdkText struct {
	fields  map[string]string // by name in lower case
	extents []string
}

// parseVMDKText parses a descriptor up to its first NUL.
func parseVMDKText(b []byte) (vmdkText, error) {
	if i := bytes.IndexByte(b, 0); i >= 0 {
		b = b[:i]
	}
	t := vmdkText{fields: map[string]string{}}
	for line := range strings.Lines(strings.TrimPrefix(string(b), byteOrderMark)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		name = strings.ToLower(strings.TrimSpace(name))
		switch {
		case isVMDKExtent(line):
			t.extents = append(t.extents, line)
		case !ok:
			return t, refuse(ErrInconsistent, "line %.60q: must be NAME=VALUE or an extent", line)
		case t.fields[name] != "" && !strings.HasPrefix(name, "ddb."):
			return t, refuse(ErrInconsistent, "%.40s: must occur once", name)
		default:
			t.fields[name] = strings.Trim(strings.TrimSpace(value), `"`)
		}
	}
	return t, nil
}

// isVMDKExtent reports whether a descriptor line describes an extent.
func isVMDKExtent(line string) bool {
	access, _, _ := strings.Cut(line, " ")
	return access == "RW" || access == "RDONLY" || access == "NOACCESS"
}

// checkStandalone refuses unknown versions, encrypted disks and disks that have a parent.
func (t vmdkText) checkStandalone() error {
	if v := t.fields["version"]; v != "1" && v != "2" && v != "3" {
		return refuse(ErrUnsupported, "version %.40q: must be 1 to 3", v)
	}
	if v := t.fields["parentcid"]; !strings.EqualFold(v, vmdkNoParent) {
		return refuse(ErrExternal, "parentCID %.40q: must be %s: merge the disk into its parent", v, vmdkNoParent)
	}
	if v, ok := t.fields["parentfilenamehint"]; ok {
		return refuse(ErrExternal, "parentFileNameHint %.60q: is not allowed: merge the disk into its parent", v)
	}
	if t.fields["encryption.keysafe"] != "" || t.fields["encryptionkeys"] != "" {
		return refuse(ErrEncrypted, "decrypt the disk in VMware first")
	}
	return nil
}

// check refuses every disk that is not in this one file.
func (t vmdkText) check(h *vmdkHeader) error {
	if err := t.checkStandalone(); err != nil {
		return err
	}
	if kind := t.fields["createtype"]; !strings.EqualFold(kind, "monolithicSparse") && !strings.EqualFold(kind, "streamOptimized") {
		return refuse(ErrExternal, "createType %.40q: must be monolithicSparse or streamOptimized: convert the disk with qemu-img", kind)
	}
	if n := len(t.extents); n != 1 {
		return refuse(ErrExternal, "%d extents: must be 1", n)
	}
	return checkVMDKExtent(t.extents[0], h)
}

// checkVMDKExtent checks the single extent's access mode, size and type, and that its name does not refer elsewhere.
func checkVMDKExtent(line string, h *vmdkHeader) error {
	head, rest, _ := strings.Cut(line, `"`)
	name, tail, ok := strings.Cut(rest, `"`)
	fields := strings.Fields(head)
	if !ok || len(fields) != 3 || strings.TrimSpace(tail) != "" {
		return refuse(ErrInconsistent, `extent %.80q: must be ACCESS SECTORS SPARSE "NAME"`, line)
	}
	switch {
	case fields[0] == "NOACCESS":
		return refuse(ErrUnsupported, "extent %.80q: access must be RW or RDONLY", line)
	case fields[2] != "SPARSE":
		return refuse(ErrExternal, "extent %.80q: type must be SPARSE: convert the disk with qemu-img", line)
	case strings.ContainsAny(name, `/\`):
		return refuse(ErrExternal, "extent %.80q: name must not contain a directory", line)
	}
	sectors, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil || sectors > h.size/SectorSize || h.size/SectorSize-sectors >= h.grainSize/SectorSize {
		return refuse(ErrInconsistent, "extent %.80q: sectors must be the header's capacity %d", line, h.size/SectorSize)
	}
	return nil
}
