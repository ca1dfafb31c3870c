package repository

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/transfer/buffer"
	"loggia/transfer/pack"
)

// Other work holds the whole pool, and the store needs 10 s for each pack.
func TestLargeWriteLeavesRoomInTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, pool := newRig(t), buffer.New(dataBuffer)
		pool.SetReserve(2 * smallBuffer)
		defer pool.Try(dataBuffer).Release()
		g.pool = pool
		g.store.fail = func(string) error {
			time.Sleep(10 * time.Second)
			return nil
		}
		var frames []testFrame
		for len(frames) < 3 { // each needs a small pack of its own
			if f := g.frames(t, 1, 24, 60_000)[0]; len(f.stored) > 400<<10 && len(f.stored) < 700<<10 {
				frames = append(frames, f)
			}
		}

		large, added := g.writer(t, 1, nil), make(chan struct{})
		go func() {
			defer close(added)
			for _, f := range frames {
				f.add(t, large, pack.Data)
			}
		}()
		time.Sleep(4 * time.Second)

		began := time.Now()
		g.frames(t, 1, 3, 1000)[0].add(t, g.writer(t, 2, nil), pack.Data)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("the small write found memory after %v", took)
		}
		select {
		case <-added:
		case <-time.After(time.Minute):
			t.Error("the large write does not continue in the reserve")
		}
	})
}
