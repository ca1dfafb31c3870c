package idset

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"sort"
	"sync"

	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
	"loggia/transfer/internal/idfilter"
)

const (
	recordSize  = digest.Size + 8
	pageRecords = 4096 / recordSize
	pageSize    = pageRecords * recordSize // bytes that a lookup reads at once

	// maxFiltered is the most records of a run that has a filter in memory, at 2 bytes each. Most runs are this small, and
	// their filters take at most 8 MiB together.
	maxFiltered = fanin * DefaultLimit
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errChanged = errors.New("read id set: a temporary file has changed; check its disk")
)

// run is an immutable file of (id, value) records, sorted by id.
type run struct {
	f      *os.File
	level  int
	count  int
	fences []uint64        // first eight bytes of each page's first id
	sums   []uint32        // CRC-32C of each page, because a set can decide a deletion
	filter idfilter.Filter // nil if the run is too large
	pages  sync.Pool
}

func prefix(id []byte) uint64 { return binary.BigEndian.Uint64(id) }

// get searches the page that may hold id. If several pages start with the same eight bytes, it searches each of them.
func (r *run) get(id chunk.ID) (uint64, bool, error) {
	if r.filter != nil && !r.filter.MayHave(id) {
		return 0, false, nil
	}
	want := prefix(id[:])
	page := sort.Search(len(r.fences), func(i int) bool { return r.fences[i] >= want })
	for page = max(page-1, 0); page < len(r.fences) && r.fences[page] <= want; page++ {
		if v, ok, err := r.find(page, id); ok || err != nil {
			return v, ok, err
		}
	}
	return 0, false, nil
}

func (r *run) find(page int, id chunk.ID) (uint64, bool, error) {
	b, _ := r.pages.Get().(*[pageSize]byte)
	if b == nil {
		b = new([pageSize]byte)
	}
	defer r.pages.Put(b)
	records, err := r.readPages(b[:], page)
	if err != nil {
		return 0, false, err
	}
	n := len(records) / recordSize
	at, ok := sort.Find(n, func(i int) int { return bytes.Compare(id[:], b[i*recordSize:][:digest.Size]) })
	if !ok {
		return 0, false, nil
	}
	return binary.LittleEndian.Uint64(b[at*recordSize+digest.Size:]), true, nil
}

// readPages returns the verified records of as many pages as fit into buf, or none after the last page.
func (r *run) readPages(buf []byte, first int) ([]byte, error) {
	records := max(0, min(len(buf)/recordSize, r.count-first*pageRecords))
	buf = buf[:records*recordSize]
	if _, err := r.f.ReadAt(buf, int64(first)*pageSize); err != nil {
		return nil, fmt.Errorf("read id set: %w", err)
	}
	number := first
	for page := range slices.Chunk(buf, pageSize) {
		if crc32.Checksum(page, castagnoli) != r.sums[number] {
			return nil, errChanged
		}
		number++
	}
	return buf, nil
}

func (r *run) close() error { return r.f.Close() }

// runWriter writes records in ascending order of id.
type runWriter struct {
	run *run
	w   *bufio.Writer
}

// newRunWriter returns a writer for up to that many records.
func newRunWriter(dir string, records int) (*runWriter, error) {
	f, err := hostfs.CreateUnlinked(dir, ".idset-")
	if err != nil {
		return nil, fmt.Errorf("spill id set: %w", err)
	}
	r := &run{f: f}
	if records <= maxFiltered {
		r.filter = idfilter.New(records)
	}
	return &runWriter{run: r, w: bufio.NewWriterSize(f, 256<<10)}, nil
}

func (w *runWriter) add(record []byte) {
	if w.run.count%pageRecords == 0 {
		w.run.fences = append(w.run.fences, prefix(record))
		w.run.sums = append(w.run.sums, 0)
	}
	sum := &w.run.sums[len(w.run.sums)-1]
	*sum = crc32.Update(*sum, castagnoli, record)
	if w.run.filter != nil {
		w.run.filter.Add(chunk.ID(record[:digest.Size]))
	}
	w.run.count++
	w.w.Write(record) // Flush reports any write error
}

func (w *runWriter) finish() (*run, error) {
	if err := w.w.Flush(); err != nil {
		w.run.f.Close()
		return nil, fmt.Errorf("spill id set: %w", err)
	}
	return w.run, nil
}

func writeRun(dir string, entries *idmap.Map[uint64]) (*run, error) {
	w, err := newRunWriter(dir, entries.Len())
	if err != nil {
		return nil, err
	}
	ids := make([]chunk.ID, 0, entries.Len())
	for id := range entries.All() {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, chunk.ID.Compare)
	var record [recordSize]byte
	for _, id := range ids {
		copy(record[:], id[:])
		value, _ := entries.Get(id)
		binary.LittleEndian.PutUint64(record[digest.Size:], value)
		w.add(record[:])
	}
	return w.finish()
}

type reader struct {
	run     *run
	page    int // the next to read
	buf     []byte
	pending []byte // the rest of buf
	record  [recordSize]byte
	ok      bool
}

func newReader(r *run) (*reader, error) {
	rd := &reader{run: r, buf: make([]byte, 64*pageSize)}
	return rd, rd.next()
}

func (r *reader) next() (err error) {
	if len(r.pending) == 0 {
		r.pending, err = r.run.readPages(r.buf, r.page)
		r.page += len(r.buf) / pageSize
	}
	n := copy(r.record[:], r.pending)
	r.pending = r.pending[n:]
	r.ok = n > 0
	return err
}

func (r *run) each(fn func(id chunk.ID) error) error {
	rd, err := newReader(r)
	for err == nil && rd.ok {
		if err = fn(chunk.ID(rd.record[:digest.Size])); err == nil {
			err = rd.next()
		}
	}
	return err
}

// mergeRuns merges runs, which are given oldest first. For a duplicate id, it keeps the newest value.
func mergeRuns(dir string, runs []*run) (*run, error) {
	readers := make([]*reader, len(runs))
	records := 0
	for i, r := range runs {
		records += r.count
		var err error
		if readers[i], err = newReader(r); err != nil {
			return nil, err
		}
	}
	w, err := newRunWriter(dir, records)
	if err != nil {
		return nil, err
	}
	for {
		var least *reader
		for _, r := range readers { // the newer run wins a tie
			if r.ok && (least == nil || bytes.Compare(r.record[:digest.Size], least.record[:digest.Size]) <= 0) {
				least = r
			}
		}
		if least == nil {
			return w.finish()
		}
		w.add(least.record[:])
		if err := skipID(readers, [digest.Size]byte(least.record[:digest.Size])); err != nil {
			w.run.f.Close()
			return nil, err
		}
	}
}

// skipID advances every reader that is at id.
func skipID(readers []*reader, id [digest.Size]byte) error {
	for _, r := range readers {
		if r.ok && bytes.Equal(r.record[:digest.Size], id[:]) {
			if err := r.next(); err != nil {
				return err
			}
		}
	}
	return nil
}
