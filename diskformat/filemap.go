package diskformat

import "os"

// FileMap tells where the file of a disk stores its guest bytes. It is valid until the disk is closed, and safe for
// concurrent use.
type FileMap struct {
	File *os.File

	size      int64
	newMapper func() mapper // nil if guest offsets are file offsets
}

// MapFile returns the map of a raw, qcow2, VHD or VHDX disk that is read directly from a file, and nil for any other.
func MapFile(d Disk) *FileMap {
	m := &FileMap{size: d.Size()}
	var src Source
	switch d := d.(type) {
	case *fileDisk:
		return MapFile(d.Disk)
	case *raw:
		src = d.src
	case *qcow2:
		src = d.src
		m.newMapper = func() mapper { return &qcow2Cursor{q: d} }
	case *vhd:
		src = d.src
		m.newMapper = func() mapper { return d }
	case *vhdx:
		src = d.src
		m.newMapper = func() mapper { return &vhdxCursor{d: d} }
	}
	f, ok := src.(*file)
	if !ok {
		return nil
	}
	m.File = f.f
	return m
}

// Locate returns the file offset of guest offset at, and how many of the n > 0 bytes from there are contiguous in the
// file. If ok is false, that many bytes are a hole, compressed or unreadable.
func (m *FileMap) Locate(at, n int64) (off, length int64, ok bool) {
	if at < 0 || at >= m.size {
		return 0, n, false
	}
	n = min(n, m.size-at)
	if m.newMapper == nil {
		return at, n, true
	}
	runs := m.newMapper()
	first, err := runs.run(at)
	if err != nil {
		return 0, n, false
	}
	for length = first.n; first.kind == plain && length < n; {
		next, err := runs.run(at + length)
		if err != nil || next.kind != plain || next.host != first.host+length {
			break
		}
		length += next.n
	}
	return first.host, min(length, n), first.kind == plain
}
