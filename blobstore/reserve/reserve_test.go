package reserve

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/blobstore/filesystem"
	"loggia/blobstore/memory"
	"loggia/blobstore/storetest"
	"loggia/testing/harness/faults"
)

func TestContract(t *testing.T) {
	storetest.Run(t, func(t *testing.T) blobstore.Store {
		s, err := filesystem.Open(t.TempDir(), filesystem.Options{})
		if err != nil {
			t.Fatal(err)
		}
		r := New(s, Options{Floor: 1})
		if st := r.Check(t.Context()); st.AtFloor || !st.Capacity.Known {
			t.Fatalf("state %+v", st)
		}
		return r
	})
}

func want(t *testing.T, s *Store, atFloor bool) {
	t.Helper()
	if got := s.State(); got.AtFloor != atFloor {
		t.Errorf("state %+v, want AtFloor %t", got, atFloor)
	}
}

func TestFullBeforeTheDiskIs(t *testing.T) {
	disk := memory.New(nil, 1000)
	s := New(disk, Options{Floor: 300})
	s.Check(t.Context())
	want(t, s, false)
	put := func(key string, n int) error { return s.Put(t.Context(), key, make([]byte, n)) }
	if err := put("a", 500); err != nil {
		t.Fatal(err)
	}
	if err := put("b", 201); !errors.Is(err, blobstore.ErrFull) {
		t.Errorf("into the floor: got %v, want ErrFull", err)
	}
	if st := s.Check(t.Context()); !st.AtFloor {
		t.Errorf("after a refused write: %+v, want full", st)
	}
	if err := put("b", 200); err != nil { // a smaller object still fits
		t.Errorf("up to the floor: %v", err)
	}
	want(t, s, true)
	if st := s.Check(t.Context()); !st.AtFloor || st.Capacity.Free != 300 {
		t.Errorf("state %+v, want full with 300 free", st)
	}
	if err := s.Delete(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	s.Check(t.Context())
	want(t, s, false)
}

func TestSpaceIsMeasuredAgainBeforeARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(memory.New(nil, 1000), Options{Floor: 300})
		s.Check(t.Context())
		if err := errors.Join(s.Put(t.Context(), "a", make([]byte, 500)), s.Delete(t.Context(), "a")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(maxRefusalAge)
		if err := s.Put(t.Context(), "b", make([]byte, 500)); err != nil {
			t.Errorf("into freed space: %v", err)
		}
		time.Sleep(maxRefusalAge)
		if err := s.Put(t.Context(), "c", make([]byte, 201)); !errors.Is(err, blobstore.ErrFull) {
			t.Errorf("into the floor: got %v, want ErrFull", err)
		}
	})
}

func TestManyPutsKeepTheFloor(t *testing.T) {
	disk := memory.New(nil, 100_000)
	s := New(disk, Options{Floor: 20_000})
	s.Check(t.Context())
	var g errgroup.Group
	for i := range 200 {
		g.Go(func() error {
			err := s.Put(t.Context(), string(rune('a'+i%26))+string(rune('a'+i/26)), make([]byte, 1000))
			if errors.Is(err, blobstore.ErrFull) {
				return nil
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	if c, err := disk.Capacity(t.Context()); err != nil || c.Free != 20_000 {
		t.Errorf("%d bytes free, %v; want exactly the floor", c.Free, err)
	}
}

func TestRunFollowsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memory.New(nil, 1000)
		below := faults.New(disk)
		var changes atomic.Int64
		s := New(below, Options{Floor: 300, Changed: func() { changes.Add(1) }})
		go s.Run(t.Context())
		step := func(err error, atFloor bool) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(pollInterval + time.Second)
			want(t, s, atFloor)
		}
		step(nil, false)
		step(disk.Put(t.Context(), "k", make([]byte, 700)), true)
		below.Add(faults.Rule{Op: faults.Capacity, Err: blobstore.ErrForbidden})
		step(disk.Delete(t.Context(), "k"), true) // a failed poll keeps the last capacity
		below.Heal()
		step(nil, false)
		if changes.Load() != 4 {
			t.Errorf("%d signals, want one for each of the 4 successful polls", changes.Load())
		}
	})
}

// stubCapacity is a store whose Capacity method is supplied by the test.
type stubCapacity struct {
	blobstore.Store
	answer func(ctx context.Context) (blobstore.Capacity, error)
}

func (a stubCapacity) Capacity(ctx context.Context) (blobstore.Capacity, error) { return a.answer(ctx) }

// A network file system can hang and ignore the context. A poll must still end, and leave only one request waiting.
func TestPollOfAHangingStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := make(chan struct{})
		var questions atomic.Int64
		s := New(stubCapacity{answer: func(context.Context) (blobstore.Capacity, error) {
			questions.Add(1)
			<-back
			return blobstore.Capacity{Known: true, Total: 1 << 40, Free: 1 << 40}, nil
		}}, Options{})
		for range 3 {
			s.Check(t.Context())
		}
		if n := questions.Load(); n != 1 {
			t.Errorf("%d questions wait", n)
		}
		close(back)
		synctest.Wait()
		if st := s.Check(t.Context()); !st.Capacity.Known {
			t.Errorf("after the recovery: %+v", st)
		}
	})
}
