package outgoing

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/diskspace"
	"loggia/internal/hostfs"
)

// The watcher of a copy may still run when a test ends, so spaceOf is replaced only once.
var (
	installFake sync.Once
	fakeFree    atomic.Pointer[atomic.Int64]
)

// fakeFreeSpace replaces the free space of all directories.
func fakeFreeSpace(t *testing.T, n int64) *atomic.Int64 {
	free := new(atomic.Int64)
	free.Store(n)
	installFake.Do(func() {
		spaceOf = func(_ *diskspace.Meter, dir string) (hostfs.Space, error) {
			if free := fakeFree.Load(); free != nil {
				return hostfs.Space{Free: free.Load()}, nil
			}
			return hostfs.SpaceOf(dir)
		}
	})
	fakeFree.Store(free)
	t.Cleanup(func() { fakeFree.Store(nil) })
	return free
}

const originBlocks = maxBlocks + 2

// slowOrigin takes a minute for each block. A block starts with its number plus version, so the first is all zeros.
type slowOrigin struct {
	connections         int64 // more requests at once are refused
	open, sent, version atomic.Int64
}

func (o *slowOrigin) keep(t *testing.T) *Blocks {
	f := NewBlocks(t.Context(), (originBlocks-1)*blockSize+9, Scratch{Dir: t.TempDir()}, nil, func(b []byte, off int64) error {
		defer o.open.Add(-1)
		if o.open.Add(1) > o.connections {
			return ErrRefused
		}
		time.Sleep(time.Minute)
		o.sent.Add(1)
		b[0] = byte(off/blockSize + o.version.Load())
		return nil
	})
	t.Cleanup(func() { f.Close() })
	f.Keep(16)
	return f
}

func readPass(t *testing.T, f *Blocks) {
	t.Helper()
	for n := range int64(originBlocks) {
		b := []byte{0xff}
		if _, err := f.ReadAt(b, n*blockSize); err != nil || b[0] != byte(n) {
			t.Fatalf("block %d starts with %d: %v", n, b[0], err)
		}
	}
}

func TestKeep(t *testing.T) {
	for name, c := range map[string]struct {
		free, connections, downloads int64
		minutes                      time.Duration
	}{
		"ample room":     {10 << 30, 99, 1, 2},
		"one connection": {10 << 30, 1, 1, originBlocks},
		"no room":        {maxReserve + blockSize, 1, 2, 2 * originBlocks},
	} {
		synctest.Test(t, func(t *testing.T) {
			fakeFreeSpace(t, c.free)
			origin, began := &slowOrigin{connections: c.connections}, time.Now()
			f := origin.keep(t)
			readPass(t, f)
			readPass(t, f)
			if origin.sent.Load() != c.downloads*originBlocks || f.Local() != (c.downloads == 1) || time.Since(began) > (c.minutes+1)*time.Minute {
				t.Errorf("%s: %d blocks in %v, local: %v", name, origin.sent.Load(), time.Since(began), f.Local())
			}
		})
	}
}

func TestKeptCopyGivesWay(t *testing.T) {
	for name, after := range map[string]time.Duration{"during the download": 90 * time.Second, "after it": time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			free := fakeFreeSpace(t, 10<<30)
			origin := &slowOrigin{connections: 99}
			f := origin.keep(t)
			time.AfterFunc(after, func() { free.Store(4 << 30) })
			readPass(t, f)
			time.Sleep(after)
			if _, err := f.local.Load().file.Stat(); err == nil || f.Local() {
				t.Errorf("%s: the copy still exists", name)
			}
			readPass(t, f)
			origin.version.Add(1)
			if _, err := f.ReadAt(make([]byte, 1), 0); !errors.Is(err, ErrChanged) {
				t.Errorf("%s: reading other bytes than were verified: %v", name, err)
			}
		})
	}
}

func TestKeepReportsARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fakeFreeSpace(t, 10<<30)
		if _, err := new(slowOrigin).keep(t).ReadAt(make([]byte, 1), 0); !errors.Is(err, ErrRefused) {
			t.Error(err)
		}
	})
}

func TestDownloadStopsWhenOthersFillTheDisk(t *testing.T) {
	free := fakeFreeSpace(t, 10<<30)
	resp := &http.Response{Body: io.NopCloser(bytes.NewReader(make([]byte, 2*blockSize))), Request: httptest.NewRequest("GET", "/", nil)}
	if err := new(File).copy(resp, 1<<30, Scratch{Dir: t.TempDir()}, func(int64, int64) { free.Store(maxReserve - 1) }); !errors.Is(err, ErrNoRoom) {
		t.Error(err)
	}
}
