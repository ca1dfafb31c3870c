package diskformat

import (
	"cmp"
	"encoding/binary"
	"io"
	"sort"
	"unique"
)

// QCOW2View presents a disk as the qcow2 file that its Layout would write, without writing it. It is immutable.
type QCOW2View struct {
	layout    *qcow2Layout
	dataStart int64 // L2 tables and guest data lie between here and layout.next
	size      int64
	metadata  map[int64]unique.Handle[string] // all other clusters by offset; most refcount blocks are equal
}

// NewQCOW2View lays out a disk of the given size. extents calls add for each range with data, in ascending order.
func NewQCOW2View(size int64, extents func(add func(at, n int64) error) error) (*QCOW2View, error) {
	l, err := newQCOW2Layout(size)
	if err != nil {
		return nil, err
	}
	v := &QCOW2View{layout: l.(*qcow2Layout), metadata: map[int64]unique.Handle[string]{}}
	v.dataStart = v.layout.next
	if err := extents(l.Add); err != nil {
		return nil, err
	}
	v.size, err = l.Finish(metadataRecorder{v})
	return v, err
}

type metadataRecorder struct{ *QCOW2View }

// WriteAt keeps whole clusters, except L2 tables, which are rebuilt on each read.
func (m metadataRecorder) WriteAt(p []byte, off int64) (int, error) {
	if off < m.dataStart || off >= m.layout.next {
		for i := 0; i < len(p); i += writeCluster {
			m.metadata[off+int64(i)] = unique.Make(string(p[i : i+writeCluster]))
		}
	}
	return len(p), nil
}

// Size returns the length of the file.
func (v *QCOW2View) Size() int64 { return v.size }

// Reader returns the file, with guest bytes from disk.
func (v *QCOW2View) Reader(disk io.ReaderAt) io.ReaderAt { return qcow2ViewReader{v, disk} }

type qcow2ViewReader struct {
	*QCOW2View
	disk io.ReaderAt
}

// ReadAt implements io.ReaderAt.
func (r qcow2ViewReader) ReadAt(p []byte, off int64) (int, error) {
	n, eof, err := clip(p, off, r.size)
	done := 0
	for done < n && err == nil {
		var part int
		part, err = r.readPart(p[done:n], off+int64(done))
		done += part
	}
	return done, orEOF(err, eof)
}

// readPart reads from one metadata cluster or from one run of adjacent guest clusters.
func (r qcow2ViewReader) readPart(p []byte, off int64) (int, error) {
	l, within := r.layout, off%writeCluster
	if cluster, ok := r.metadata[off-within]; ok {
		return copy(p, cluster.Value()[within:]), nil
	}
	number := l.order[sort.Search(len(l.order), func(i int) bool { return l.groups[l.order[i]].at > off })-1]
	group := l.groups[number]
	if off-within == group.at {
		table, at := make([]byte, writeCluster), group.at
		for bit := range writeL2 {
			if group.used[bit/64]&(1<<(bit%64)) != 0 {
				at += writeCluster
				binary.BigEndian.PutUint64(table[8*bit:], entryCopied|uint64(at))
			}
		}
		return copy(p, table[within:]), nil
	}
	// An unused cluster has the place of the next used one, so the last match is the used one.
	bit := sort.Search(writeL2, func(bit int) bool { return group.place(int64(bit)) > off }) - 1
	guest := number*writeCovered + int64(bit)*writeCluster + within
	if guest >= l.size { // padding of the last cluster
		p = p[:min(int64(len(p)), writeCluster-within)]
		clear(p)
		return len(p), nil
	}
	_, run, _ := l.Place(guest)
	p = p[:min(int64(len(p)), run)]
	n, err := r.disk.ReadAt(p, guest)
	if n == len(p) {
		return n, nil
	}
	if err == io.EOF {
		err = nil
	}
	return n, cmp.Or(err, io.ErrUnexpectedEOF)
}
