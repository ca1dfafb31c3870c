// Package badindex writes the segments that releases up to 0.10.0 made from a corrupt cached file: they match their
// digest, but describe a pack wrongly.
package badindex

import (
	"os"
	"testing"

	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Change makes an entry wrong.
type Change func(*index.Pack, *pack.Frame)

// Changes has one change for each field of an entry.
var Changes = map[string]Change{
	"pack id":                func(p *index.Pack, _ *pack.Frame) { p.ID[9] ^= 1 },
	"epoch":                  func(p *index.Pack, _ *pack.Frame) { p.Epoch ^= 1 << 20 },
	"pack size":              func(p *index.Pack, _ *pack.Frame) { p.Size ^= 1 },
	"frame id":               func(_ *index.Pack, f *pack.Frame) { f.ID[9] ^= 1 },
	"offset":                 func(_ *index.Pack, f *pack.Frame) { f.Offset ^= 1 },
	"offset beyond the pack": func(_ *index.Pack, f *pack.Frame) { f.Offset ^= 1 << 28 },
	"stored size":            func(_ *index.Pack, f *pack.Frame) { f.Stored ^= 1 },
	"plain size":             func(_ *index.Pack, f *pack.Frame) { f.Plain-- },
	"chunk id":               func(_ *index.Pack, f *pack.Frame) { f.Chunks[0].ID[20] ^= 1 },
	"chunk length":           func(_ *index.Pack, f *pack.Frame) { f.Chunks[0].Length ^= 1 << 28 },
}

// Replace deletes a segment from the store, and stores one in which the entries of one kind of pack are changed.
func Replace(t testing.TB, r *repository.Repository, old repository.SegmentRef, kind pack.Kind, change Change) repository.SegmentRef {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	v, err := r.Open(t.Context(), []repository.SegmentRef{old})
	must(err)
	defer v.Close()
	w := index.NewWriter(t.TempDir(), index.MaxSegment)
	must(v.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		if p.Kind == kind {
			change(&p, &dir.Frames[0])
		}
		return w.Add(p, dir)
	}))
	files, err := w.Finish()
	must(err)
	b, err := os.ReadFile(files[0].Path)
	must(err)
	changed := old
	changed.ID = files[0].ID
	must(r.Store.Delete(t.Context(), r.Keys.Segment(old.Epoch, old.ID)))
	must(r.Store.Put(t.Context(), r.Keys.Segment(changed.Epoch, changed.ID), b))
	return changed
}
