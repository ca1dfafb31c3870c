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

// Locate maps an offset within the file to a run of n guest bytes. For metadata and padding, guest is -1.
func (v *QCOW2View) Locate(off int64) (guest, n int64) {
	l := v.layout
	within := off % writeCluster
	if _, ok := v.metadata[off-within]; ok {
		return -1, writeCluster - within
	}
	number := v.groupAt(off)
	group := l.groups[number]
	if off-within == group.at {
		return -1, writeCluster - within
	}
	// An unused cluster has the offset of the next used one, so the last match is the used one.
	bit := sort.Search(writeL2, func(bit int) bool { return group.place(int64(bit)) > off }) - 1
	guest = number*writeCovered + int64(bit)*writeCluster + within
	if guest >= l.size {
		return -1, writeCluster - within
	}
	_, run, _ := l.Place(guest)
	return guest, min(run, l.size-guest)
}

// groupAt returns the number of the group whose L2 table or data lies at an offset.
func (v *QCOW2View) groupAt(off int64) int64 {
	l := v.layout
	return l.order[sort.Search(len(l.order), func(i int) bool { return l.groups[l.order[i]].at > off })-1]
}

// readPart reads from one metadata cluster or from one run of adjacent guest clusters.
func (r qcow2ViewReader) readPart(p []byte, off int64) (int, error) {
	guest, run := r.Locate(off)
	p = p[:min(int64(len(p)), run)]
	if guest < 0 {
		r.readMetadata(p, off)
		return len(p), nil
	}
	n, err := r.disk.ReadAt(p, guest)
	if n == len(p) {
		return n, nil
	}
	if err == io.EOF {
		err = nil
	}
	return n, cmp.Or(err, io.ErrUnexpectedEOF)
}

func (v *QCOW2View) readMetadata(p []byte, off int64) {
	within := off % writeCluster
	if cluster, ok := v.metadata[off-within]; ok {
		copy(p, cluster.Value()[within:])
		return
	}
	group := v.layout.groups[v.groupAt(off)]
	if off-within != group.at { // padding of the last cluster
		clear(p)
		return
	}
	table := make([]byte, writeCluster)
	at := group.at
	for bit := range writeL2 {
		if group.used[bit/64]&(1<<(bit%64)) != 0 {
			at += writeCluster
			binary.BigEndian.PutUint64(table[8*bit:], entryCopied|uint64(at))
		}
	}
	copy(p, table[within:])
}
