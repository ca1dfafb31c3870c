package s3

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// This simulates a transport that keeps reading after Put has returned.
func TestReleasedUploadReadsNoMore(t *testing.T) {
	_, w := newWatch(t.Context(), time.Minute)
	defer w.end()
	data := make([]byte, 1<<20)
	u := &upload{watch: w, rest: data}
	half, ended := make(chan struct{}), make(chan error)
	go func() {
		buf := make([]byte, 1000)
		for n := 0; ; n++ {
			if n == 500 {
				close(half)
			}
			if _, err := u.Read(buf); err != nil {
				ended <- err
				return
			}
		}
	}()
	<-half
	u.release()
	for i := range data { // the race detector reports any remaining reader
		data[i] = 1
	}
	if err := <-ended; !errors.Is(err, errReleased) && err != io.EOF {
		t.Errorf("got %v", err)
	}
	if _, err := u.Read(make([]byte, 1)); !errors.Is(err, errReleased) {
		t.Errorf("read after release: got %v, want errReleased", err)
	}
}

// release must not return while the buffer is being written to the connection.
func TestReleaseWaitsForAWrite(t *testing.T) {
	_, w := newWatch(t.Context(), time.Minute)
	defer w.end()
	data := make([]byte, 1000*writeSize) // large enough that release interrupts the write
	u := &upload{watch: w, rest: data}
	begun, ended := make(chan struct{}), make(chan error)
	var once sync.Once
	go func() {
		_, err := u.WriteTo(writer(func(b []byte) (int, error) {
			once.Do(func() { close(begun) })
			for range 100 {
				runtime.Gosched()
				_ = bytes.Count(b, []byte{1})
			}
			return len(b), nil
		}))
		ended <- err
	}()
	<-begun
	u.release()
	for i := range data { // the race detector reports any remaining reader
		data[i] = 1
	}
	if err := <-ended; !errors.Is(err, errReleased) {
		t.Errorf("got %v, want errReleased", err)
	}
}

type writer func([]byte) (int, error)

func (w writer) Write(b []byte) (int, error) { return w(b) }

// The transport must get the upload itself, without minio-go's wrappers.
func TestUploadBodiesAreUnwrapped(t *testing.T) {
	_, w := newWatch(t.Context(), time.Minute)
	defer w.end()
	for _, tc := range []struct {
		method     string
		has, said  int64
		unwrapBody bool
	}{{http.MethodPut, 3, 3, true}, {http.MethodPut, 3, 200, false}, {http.MethodPut, 0, 0, false}, {http.MethodPost, 3, 3, false}, {http.MethodGet, 3, 0, false}} {
		u := &upload{watch: w, rest: make([]byte, tc.has)}
		ctx := context.WithValue(t.Context(), uploadKey{}, u)
		req, err := http.NewRequestWithContext(ctx, tc.method, "https://s3.example/", struct{ io.Reader }{u})
		if err != nil {
			t.Fatal(err)
		}
		req.ContentLength = tc.said
		if got := unwrapBody(req).Body == io.ReadCloser(u); got != tc.unwrapBody {
			t.Errorf("%s of %d bytes: bare %t, want %t", tc.method, tc.said, got, tc.unwrapBody)
		}
	}
}

func TestWatchCountsOnlyWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := newWatch(t.Context(), time.Minute)
		defer w.end()
		for range 10 {
			w.moved()
			time.Sleep(59 * time.Second) // virtual
		}
		w.pause()
		time.Sleep(time.Hour)
		if ctx.Err() != nil {
			t.Fatal("ended while bytes moved, or while nobody waited")
		}
		w.moved()
		time.Sleep(time.Minute)
		synctest.Wait()
		if err := stalled(ctx, ctx.Err()); !errors.Is(err, errStalled) {
			t.Errorf("got %v, want errStalled", err)
		}
	})
}
