package lazy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"loggia/transfer/chunk"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

// countingSource counts requests, and fails each that names the damaged chunk.
type countingSource struct {
	*testSource
	damaged  chunk.ID
	requests atomic.Int64
}

var errDamaged = errors.New("damaged")

func (s *countingSource) Fetch(ctx context.Context, wants []pull.Want, checked bool, fn func([]byte, []chunk.Ref) error) error {
	s.requests.Add(1)
	if slices.ContainsFunc(wants, func(w pull.Want) bool { return slices.Contains(w.IDs, s.damaged) }) {
		return errDamaged
	}
	return s.testSource.Fetch(ctx, wants, checked, fn)
}

// whileSlotsAreBusy starts the reads one after the other, lets them fetch once all are waiting, and waits for them.
func whileSlotsAreBusy(d *Disk, offsets []int64, read func(offset int64)) {
	for range demandRequests {
		d.demandSlots <- struct{}{}
	}
	var readers sync.WaitGroup
	for _, offset := range offsets {
		readers.Go(func() { read(offset) })
		synctest.Wait()
	}
	for range demandRequests {
		<-d.demandSlots
	}
	readers.Wait()
}

func openCounted(t *testing.T, size int) (*countingSource, *Disk) {
	s := &countingSource{testSource: publish(t, servetest.Solid(servetest.Random(t), size))}
	d, err := Open(t.Context(), s, Options{Root: s.root, CacheDir: t.TempDir()})
	must(t, err)
	t.Cleanup(d.Close)
	return s, d
}

func TestWaitingNeighborsShareARequest(t *testing.T) {
	const step = mib / 4
	for name, c := range map[string]struct {
		steps    []int64
		requests int64
	}{
		"neighbors in any order": {[]int64{0, 5, 4, 3, 2, 1}, 1},
		"distant reads":          {[]int64{0, 8, 16}, 3},
		"more than the limit":    {[]int64{19, 18, 17, 16, 15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0}, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, d := openCounted(t, 5*mib)
			whileSlotsAreBusy(d, c.steps, func(n int64) { s.check(t, d, n*step, step) })
			if s.requests.Load() != c.requests {
				t.Errorf("%s: %d requests, want %d", name, s.requests.Load(), c.requests)
			}
		})
	}
}

func TestDamageFailsOnlyTheReadThatNeedsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bad = mib + mib/8 // its own span, and so its own frame
		s, d := openCounted(t, 2*mib)
		runs, err := d.chunks(t.Context(), bad, bad+1)
		must(t, err)
		s.damaged = runs[0].extents[0].ID
		whileSlotsAreBusy(d, []int64{mib - mib/8, bad, mib - mib/2}, func(offset int64) {
			if offset != bad {
				s.check(t, d, offset, 512)
			} else if err := d.Read(t.Context(), make([]byte, 1), offset); !errors.Is(err, errDamaged) {
				t.Errorf("the damaged chunk: %v", err)
			}
		})
	})
}
