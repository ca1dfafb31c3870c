package stores

import (
	"errors"
	"io"
	"syscall"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/testing/harness/bubble"
	"loggia/testing/harness/faults"
)

func TestReadGuard(t *testing.T) {
	const key, other = "d/1/p/1/a", "d/1/p/2/b"
	for name, c := range map[string]struct {
		rule faults.Rule
		want error
	}{
		"errors":          {faults.Rule{Err: blobstore.ErrUnavailable}, blobstore.ErrUnavailable},
		"no response":     {faults.Rule{Delay: time.Minute}, errNoResponse},
		"10 KB/s":         {faults.Rule{Rate: 10_000}, errSlowReads},
		"throttled":       {faults.Rule{Err: blobstore.ErrThrottled}, errSlowReads},
		"2 Mbit/s":        {faults.Rule{Rate: 250_000, Delay: 200 * time.Millisecond}, nil},
		"a short outage":  {faults.Rule{Err: blobstore.ErrUnavailable, Count: 4}, nil},
		"one bad object":  {faults.Rule{Prefix: key, Err: blobstore.ErrUnavailable}, nil},
		"no descriptors":  {faults.Rule{Err: errors.Join(blobstore.ErrUnavailable, syscall.EMFILE)}, nil},
		"missing objects": {faults.Rule{Err: blobstore.ErrNotFound}, nil},
		"cut connections": {faults.Rule{Short: true, Keep: 4000, Err: blobstore.ErrUnavailable}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c.rule.Op = faults.Get
				store, data := faults.New(memory.New(time.Now, 1<<30), c.rule), make([]byte, 1<<20)
				if err := errors.Join(store.Put(t.Context(), key, data), store.Put(t.Context(), other, data)); err != nil {
					t.Fatal(err)
				}
				g := newReadGuard(store)
				go g.watch(t.Context())
				if body, err := g.Get(t.Context(), key, 1000, 600_000); err == nil {
					_, _ = io.Copy(io.Discard, body)
					body.Close()
				}
				for range 10 { // the fault stays without further readers
					if time.Sleep(12 * time.Second); !errors.Is(g.failed(), c.want) {
						t.Fatalf("got %v, want %v", g.failed(), c.want)
					}
				}
				store.Heal()
				if time.Sleep(30 * time.Second); g.failed() != nil {
					t.Errorf("after the repair: %v", g.failed())
				}

				calls := store.Calls(faults.Get)
				body, _ := g.Get(t.Context(), key, 0, -1)
				time.Sleep(time.Minute)
				if body.Close(); store.Calls(faults.Get) != calls+1 {
					t.Error("a slow consumer caused test reads")
				}
			})
		})
	}
}
