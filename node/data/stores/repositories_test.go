package stores

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/testing/harness/faults"
	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// rig is a repository cache with one repository, which holds one disk.
type rig struct {
	*RepositoryCache
	store *faults.Store
	row   gallery.Repository
}

func newRig(t *testing.T) *rig {
	r := &rig{store: faults.New(memory.New(time.Now, 0)), row: gallery.Repository{Key: gallery.RepositoryKey{Store: "55555555-0000-4000-8000-000000000001", Slot: 1,
		Domain: gallery.DomainOf("aaaaaaaa-0000-4000-8000-000000000001")}}}
	region := servetest.In(t, r.store, string(r.row.Key.Domain), r.row.Key.Slot)
	r.row.Segments = Segments(region.Publish(servetest.NewDisk(servetest.Random(t), 1<<20), servetest.Params()).Index.Add)
	r.RepositoryCache = NewRepositoryCache(CacheOptions{Cache: t.TempDir(), Pool: region.Reads, Decoder: region.Decoder})
	r.Add(r.row.Key.Store, r.store)
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

// A caller that waits for another one to open a view returns when its own context ends, even if the store hangs.
func TestWaitingForAViewHonorsTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.store.Add(faults.Rule{Op: faults.Get, Delay: time.Hour})
		var first sync.WaitGroup
		opening, end := context.WithCancel(t.Context())
		first.Go(func() {
			if _, err := r.Open(opening, &r.row); !errors.Is(err, context.Canceled) {
				t.Errorf("the first caller: %v", err)
			}
		})
		synctest.Wait()
		waiting, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		began := time.Now()
		if _, err := r.Open(waiting, &r.row); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("the waiting caller: %v after %s", err, time.Since(began))
		}
		end()
		first.Wait()

		r.store.Heal() // the next call then opens it
		l, err := r.Open(t.Context(), &r.row)
		if err != nil {
			t.Fatal(err)
		}
		l.Release()
	})
}

// An open view is leased at once, even while another view is being opened.
func TestOpenViewIsLeasedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		l, err := r.Open(t.Context(), &r.row)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Release()
		newer := r.row
		newer.Segments = append(newer.Segments[:len(newer.Segments):len(newer.Segments)], gallery.Segment{Epoch: 99, Size: 1, Chunks: 1})
		r.store.Add(faults.Rule{Op: faults.Get, Delay: time.Hour})
		var other sync.WaitGroup
		opening, end := context.WithCancel(t.Context())
		defer other.Wait()
		defer end()
		other.Go(func() {
			if l, err := r.Open(opening, &newer); err == nil {
				t.Error("a segment that is not there was opened")
				l.Release()
			}
		})
		synctest.Wait()
		began := time.Now()
		again, err := r.Open(t.Context(), &r.row)
		if err != nil || time.Since(began) > 0 {
			t.Fatalf("%v after %s", err, time.Since(began))
		}
		again.Release()
	})
}

// Only the views that are in use or were used most recently stay open.
func TestUnusedViewsAreClosed(t *testing.T) {
	r := newRig(t)
	open := func(slot int) *OpenView {
		row := r.row
		if slot != row.Key.Slot {
			row.Key.Slot, row.Segments = slot, nil
		}
		l, err := r.Open(t.Context(), &row)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	there := func(slot int) bool {
		key := r.row.Key
		key.Slot = slot
		return r.repos[key].view != nil
	}
	used, twice := open(r.row.Key.Slot), open(r.row.Key.Slot)
	twice.Release()
	for slot := 2; slot < 2+2*maxUnused; slot++ {
		open(slot).Release()
		open(2).Release()
	}
	if !there(r.row.Key.Slot) || !there(2) || there(3) || !there(1+2*maxUnused) || len(r.unused) != maxUnused {
		t.Errorf("in use: %t, used last: %t %t, used long ago: %t, %d unused", there(r.row.Key.Slot), there(2), there(1+2*maxUnused), there(3), len(r.unused))
	}
	chunks := 0
	count := func(v *OpenView) {
		chunks = 0
		if err := v.Packs(func(_ int, _ index.Pack, d *pack.Directory) error { chunks += len(d.Frames); return nil }); err != nil || chunks == 0 {
			t.Errorf("%d frames, %v", chunks, err)
		}
	}
	count(used)
	used.Release()
	for slot := 2; slot < 2+maxUnused; slot++ {
		open(slot).Release()
	}
	if there(r.row.Key.Slot) {
		t.Error("a view that was used long ago is still open")
	}
	again := open(r.row.Key.Slot)
	count(again)
	again.Release()
}

// Writers treat the chunks of damaged packs as absent. Readers still find them if no other pack has them.
func TestWritersSkipDamagedPacks(t *testing.T) {
	r := newRig(t)
	chunks := func(v *repository.View, ids []chunk.ID) int {
		missing, err := v.Missing(ids)
		if err != nil {
			t.Fatal(err)
		}
		return len(ids) - len(missing)
	}
	l, err := r.Open(t.Context(), &r.row)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Release()
	if l.Sound != l.View {
		t.Error("two views of what nothing is known to be wrong with")
	}
	var all []chunk.ID
	var bad digest.Digest
	inBad := 0
	if err := l.Packs(func(_ int, p index.Pack, d *pack.Directory) error {
		n := len(all)
		for _, f := range d.Frames {
			for _, ref := range f.Chunks {
				all = append(all, ref.ID)
			}
		}
		if p.Kind == pack.Data {
			bad, inBad = p.ID, len(all)-n
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	row := r.row
	row.Checked = &gallery.Check{Damaged: []digest.Digest{bad}}
	for range 2 { // the second lease uses the cached view
		l, err := r.Open(t.Context(), &row)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Release()
		if read, written := chunks(l.View, all), chunks(l.Sound, all); read != len(all) || written != len(all)-inBad || inBad == 0 {
			t.Errorf("of %d chunks, %d in a damaged pack, %d are visible to readers and %d to writers", len(all), inBad, read, written)
		}
	}
}

// A missing or damaged list of marked keys is no error, but prevents all adoption. An error of the store is returned.
func TestCondemnedWithoutAList(t *testing.T) {
	r := newRig(t)
	repo, err := r.Repository(r.row.Key)
	if err != nil {
		t.Fatal(err)
	}
	key := func(n uint64) string { return repo.Keys.Pack(pack.Data, n, digest.Of(nil)) }
	list := collect.NewList([]string{strings.TrimPrefix(key(1), repo.Keys.Prefix())}).Encode()
	r.row.Condemned = &gallery.Condemnation{Epoch: 8, Claim: 7, List: digest.Of(list)}
	for _, tc := range []struct {
		name   string
		stored []byte // nil: gone
		want   [2]bool
	}{
		{"there", list, [2]bool{true, false}},
		{"damaged", list[1:], [2]bool{true, true}},
		{"gone", nil, [2]bool{true, true}},
	} {
		at := repo.Keys.Condemned(7, digest.Of(list))
		if err := r.store.Delete(t.Context(), at); err != nil {
			t.Fatal(err)
		}
		if tc.stored != nil {
			if err := r.store.Put(t.Context(), at, tc.stored); err != nil {
				t.Fatal(err)
			}
		}
		condemned, err := r.Condemned(t.Context(), &r.row)
		if err != nil {
			t.Errorf("%s: %v", tc.name, err)
			continue
		}
		if got := [2]bool{condemned(key(1)), condemned(key(2))}; got != tc.want {
			t.Errorf("%s: condemned %v, want %v", tc.name, got, tc.want)
		}
	}
	r.store.Add(faults.Rule{Op: faults.Get, Err: blobstore.ErrUnavailable})
	if _, err := r.Condemned(t.Context(), &r.row); !errors.Is(err, blobstore.ErrUnavailable) {
		t.Errorf("a store that does not answer: %v", err)
	}
}

// Two writers merge the same segments, and only the first merge can be committed.
func TestConcurrentMerges(t *testing.T) {
	ref := func(n byte) repository.SegmentRef { return repository.SegmentRef{Epoch: 1, ID: digest.Of([]byte{n})} }
	work := repository.Tidy{Own: []repository.SegmentRef{ref(1)}, Add: []repository.SegmentRef{ref(2)}, Remove: []digest.Digest{ref(3).ID}}
	for _, live := range []bool{true, false} {
		var last []gallery.Segment
		err := Complete(work, func(add []gallery.Segment, remove []digest.Digest) error {
			if last = add; len(remove) > 0 && !live {
				return gallery.ErrStaleRepository
			}
			return nil
		})
		if want := work.Add[0].ID; err != nil || live != (last[0].ID == want) {
			t.Errorf("live %v: the log has %v, %v", live, last, err)
		}
	}
	if err := Complete(work, func([]gallery.Segment, []digest.Digest) error { return gallery.ErrStaleRepository }); !errors.Is(err, gallery.ErrStaleRepository) {
		t.Errorf("a repository that has moved: %v", err)
	}
}
