package stores

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
	"loggia/testing/harness/faults"
)

func TestReadersDoNotWaitForALargeIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.row.Segments[0].Size = largeIndex + 1<<20
		r.store.Add(faults.Rule{Op: faults.Get, Delay: time.Minute})
		began := time.Now()
		for range 3 {
			_, err := r.OpenForReading(t.Context(), &r.row)
			if !errors.Is(err, ErrIndexLoading) || !errors.Is(err, gallery.ErrUnavailable) || !strings.Contains(err.Error(), "0 of 129 MiB") {
				t.Fatal(err)
			}
		}
		if waited := time.Since(began); waited != loadWait {
			t.Errorf("3 readers have waited %v", waited)
		}
		if !r.IndexImpaired() || !r.Loading(r.row.Key) {
			t.Error("the load does not count as a fault of the node")
		}

		r.AwaitIndex(t.Context(), r.row.Key)
		l, err := r.OpenForReading(t.Context(), &r.row)
		if err != nil || r.Loading(r.row.Key) || time.Since(began) != time.Minute {
			t.Fatalf("after %v: %v", time.Since(began), err)
		}
		l.Release()
	})
}

func TestReadersWaitForASmallIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.store.Add(faults.Rule{Op: faults.Get, Delay: time.Minute})
		l, err := r.OpenForReading(t.Context(), &r.row)
		if err != nil {
			t.Fatal(err)
		}
		l.Release()
	})
}
