package diskformat

import (
	"fmt"
	"io"
	"math/bits"
	"sync"
)

// The units in which a qcow2 file places guest bytes.
const (
	QCOW2Cluster    = writeCluster
	QCOW2TableRange = writeCovered // of one L2 table
)

// DataRanges calls add, in ascending order, for the ranges with data among the n guest bytes at off.
type DataRanges func(off, n int64, add func(at, n int64) error) error

// QCOW2Outline presents the same file as a QCOW2View, but asks where the data of an L2 table lies only when that part of
// the file is read. It is safe for concurrent use.
type QCOW2Outline struct {
	// approximate has the right size, metadata and offsets of the L2 tables, which depend only on how many clusters
	// each table has.
	approximate *QCOW2View
	tables      sync.Map // number of the table -> *QCOW2View that is valid for it and its clusters
}

// NewQCOW2Outline lays out a disk of the given size. amounts calls add with ascending ranges. Within each
// QCOW2TableRange, they must touch as many clusters as the data does, but need not be at its addresses.
func NewQCOW2Outline(size int64, amounts func(add func(at, n int64) error) error) (*QCOW2Outline, error) {
	view, err := NewQCOW2View(size, amounts)
	if err != nil {
		return nil, err
	}
	return &QCOW2Outline{approximate: view}, nil
}

// Size returns the length of the file.
func (o *QCOW2Outline) Size() int64 { return o.approximate.size }

// Locate is like QCOW2View.Locate.
func (o *QCOW2Outline) Locate(off int64, data DataRanges) (guest, n int64, _ error) {
	view, err := o.viewAt(off, data)
	if err != nil {
		return 0, 0, err
	}
	guest, n = view.Locate(off)
	return guest, n, nil
}

// viewAt returns a view that is valid for the run of bytes at an offset of the file.
func (o *QCOW2Outline) viewAt(off int64, data DataRanges) (*QCOW2View, error) {
	whole := o.approximate
	if off < whole.dataStart || off >= whole.layout.next {
		return whole, nil
	}
	number := whole.groupAt(off)
	if view, ok := o.tables.Load(number); ok {
		return view.(*QCOW2View), nil
	}

	planned := whole.layout.groups[number]
	layout := &qcow2Layout{size: whole.layout.size, groups: map[int64]*qcow2Group{}, next: planned.at, last: -1}
	start := number * writeCovered
	if err := data(start, min(writeCovered, layout.size-start), layout.Add); err != nil {
		return nil, err
	}
	if actual := layout.groups[number]; len(layout.groups) != 1 || actual == nil || actual.clusters() != planned.clusters() {
		return nil, fmt.Errorf("lay out a disk: the data from byte %d does not have the announced %d clusters", start, planned.clusters())
	}
	view := &QCOW2View{layout: layout}
	o.tables.Store(number, view)
	return view, nil
}

func (g *qcow2Group) clusters() (n int) {
	for _, w := range g.used {
		n += bits.OnesCount64(w)
	}
	return n
}

// Reader returns the file, with guest bytes from disk.
func (o *QCOW2Outline) Reader(disk io.ReaderAt, data DataRanges) io.ReaderAt {
	return qcow2OutlineReader{o, disk, data}
}

type qcow2OutlineReader struct {
	outline *QCOW2Outline
	disk    io.ReaderAt
	data    DataRanges
}

func (r qcow2OutlineReader) ReadAt(p []byte, off int64) (int, error) {
	n, eof, err := clip(p, off, r.outline.Size())
	done := 0
	for done < n && err == nil {
		var view *QCOW2View
		if view, err = r.outline.viewAt(off+int64(done), r.data); err != nil {
			break
		}
		var part int
		part, err = qcow2ViewReader{view, r.disk}.readPart(p[done:n], off+int64(done))
		done += part
	}
	return done, orEOF(err, eof)
}
