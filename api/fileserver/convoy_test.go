package fileserver

import (
	"context"
	"net/http/httptest"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
)

// blankFile leaves buffers as they are, and counts its reads.
type blankFile struct{ reads atomic.Int64 }

func (f *blankFile) ReadAt(p []byte, _ int64) (int, error) {
	f.reads.Add(1)
	return len(p), nil
}

func (f *blankFile) source(size int64) Source {
	return Source{Check: func() error { return nil }, Open: func(context.Context) (File, error) {
		return File{ReaderAt: f, Size: size, ETag: "tag", ShareDistance: 4 << 20}, nil
	}}
}

// pacedClient discards the body, and takes a fixed time for each write of usualBlock bytes.
type pacedClient struct {
	*httptest.ResponseRecorder
	delay time.Duration
}

func (c pacedClient) Write(p []byte) (int, error) {
	time.Sleep(c.delay)
	return len(p), nil
}

func TestConvoyWaitsOnlyForClientsThatCanKeepUp(t *testing.T) {
	const size, delay = 1 << 30, time.Millisecond
	const alone = size / usualBlock * delay
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for name, c := range map[string]struct {
		start, delay time.Duration // of the last client
		together     bool
		limit        time.Duration
	}{
		"late":    {100 * delay, delay, true, alone + 100*delay},
		"slow":    {0, 4 * delay, false, alone * 103 / 100},
		"stalled": {0, time.Minute, false, alone * 103 / 100},
	} {
		synctest.Test(t, func(t *testing.T) {
			server, source, began := newServer(), new(blankFile).source(size), time.Now()
			var took [9]time.Duration
			var all sync.WaitGroup
			for i := range took {
				all.Go(func() {
					client := pacedClient{httptest.NewRecorder(), delay}
					if i == len(took)-1 {
						time.Sleep(c.start)
						client.delay = c.delay
					}
					if err := send(server, client, get(), source); err != nil {
						t.Error(err)
					}
					took[i] = time.Since(began)
				})
			}
			all.Wait()
			if gap := took[len(took)-1] - took[0]; took[0] > c.limit || (gap < 32*delay) != c.together {
				t.Errorf("%s client: the others took %v, want at most %v, and ended %v before it", name, took[0], c.limit, gap)
			}
			if len(server.convoys.offsets) > 0 {
				t.Errorf("%s client: a convoy is left", name)
			}
		})
	}
}

func TestBlockReadAheadIsNotSentAfterAccessEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var file blankFile
		var revoked atomic.Bool
		source := file.source(4 * maxBlock)
		source.Check = func() error {
			if revoked.Load() {
				return gallery.ErrForbidden
			}
			return nil
		}
		go func() {
			synctest.Wait()
			if revoked.Store(true); file.reads.Load() != 2 {
				t.Errorf("%d blocks were read while the first is sent, want 2", file.reads.Load())
			}
		}()
		began := time.Now()
		defer func() {
			if writes := time.Since(began) / time.Second; recover() == nil || writes != maxBlock/usualBlock {
				t.Errorf("%d writes, want an abort after one block", writes)
			}
		}()
		_ = send(newServer(), pacedClient{httptest.NewRecorder(), time.Second}, get(), source)
	})
}
