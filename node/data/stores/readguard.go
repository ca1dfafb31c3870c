package stores

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"sync/atomic"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/retry"
	"loggia/internal/backoff"
	"loggia/internal/failure"
)

const (
	// A read is slow if its wait for the store exceeds, by slowRead, the time that its bytes would take at minReadRate.
	slowRead    = 3 * time.Second
	minReadRate = 100 << 10 // bytes per second
	// busyRate is in bytes per second. A store that delivers this much to all readers together counts as busy, and not
	// as faulty.
	busyRate     = 1 << 20
	testReadSize = 512 << 10
	// readFaultDelay is how long test reads must fail before the store has a fault.
	readFaultDelay = 10 * time.Second
	// abandonedRead is the wait after which a canceled read counts as failed: its caller has moved to another replica.
	abandonedRead = 500 * time.Millisecond
	// maxTestCandidates limits how many objects similarObject lists to find a second object for a test read.
	maxTestCandidates = 100
)

var (
	errSlowReads = fmt.Errorf("less than %d KiB/s", minReadRate>>10)
	errListed    = errors.New("enough objects are listed")
)

// readGuard detects a store that fails to deliver data, or delivers it very slowly, although small requests work. After
// a read has failed or was slow, the guard repeats it as a test until it succeeds. It wraps the bare store, and is safe
// for concurrent use.
type readGuard struct {
	blobstore.Store
	suspects  chan objectOffset
	delivered atomic.Int64 // bytes, without those of test reads
	fault     atomic.Pointer[error]
}

type objectOffset struct {
	key    string
	offset int64
}

func newReadGuard(s blobstore.Store) *readGuard {
	return &readGuard{Store: s, suspects: make(chan objectOffset, 1)}
}

func (g *readGuard) Unwrap() blobstore.Store { return g.Store }

func (g *readGuard) Copy(ctx context.Context, from, to string) error {
	return blobstore.Copy(ctx, g.Store, from, to)
}

// failed returns errSlowReads, or why reads fail, or nil.
func (g *readGuard) failed() error {
	if fault := g.fault.Load(); fault != nil {
		return *fault
	}
	return nil
}

func (g *readGuard) Get(ctx context.Context, key string, off, n int64) (_ io.ReadCloser, err error) {
	if path.Dir(key) == "." { // the store's identity is no image data
		return g.Store.Get(ctx, key, off, n)
	}
	r := &guardedRead{guard: g, at: objectOffset{key, off}, credit: slowRead}
	began := time.Now()
	r.timer = time.AfterFunc(r.credit, r.suspect)
	r.ReadCloser, err = g.Store.Get(ctx, key, off, n)
	r.account(began, 0, err)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// guardedRead measures only the time that a read waits for the store, since its consumer may be slow.
type guardedRead struct {
	io.ReadCloser
	guard  *readGuard
	at     objectOffset
	credit time.Duration // how much longer it may wait
	timer  *time.Timer
}

func (r *guardedRead) Read(p []byte) (int, error) {
	began := time.Now()
	r.timer.Reset(r.credit)
	n, err := r.ReadCloser.Read(p)
	r.account(began, n, err)
	return n, err
}

func (r *guardedRead) account(began time.Time, n int, err error) {
	r.timer.Stop()
	waited := time.Since(began)
	r.guard.delivered.Add(int64(n))
	r.credit = min(slowRead, r.credit-waited+time.Duration(n)*time.Second/minReadRate)
	if err != io.EOF && blamesStore(err) && (blobstore.KindOf(err) != blobstore.KindCanceled || waited >= abandonedRead) {
		r.suspect()
	}
}

func (r *guardedRead) suspect() {
	select {
	case r.guard.suspects <- r.at:
	default:
	}
}

// blamesStore reports whether err points to a fault of the store. It is false for nil, and for a missing or corrupt
// object, which a repair handles. It is also false if this node has run out of file descriptors or memory.
func blamesStore(err error) bool {
	switch blobstore.KindOf(err) {
	case blobstore.KindOK, blobstore.KindNotFound, blobstore.KindRange, blobstore.KindDamaged, blobstore.KindInvalidKey:
		return false
	}
	return !failure.Exhausted(err)
}

// watch tests the store's reads whenever one fails or is slow, and then until they work again.
func (g *readGuard) watch(ctx context.Context) {
	for {
		select {
		case suspect := <-g.suspects:
			for began := time.Now(); ctx.Err() == nil; _ = backoff.Sleep(ctx, minTestPause) {
				if err := g.test(ctx, suspect); err == nil {
					break
				} else if time.Since(began) >= readFaultDelay {
					g.fault.Store(&err)
				}
			}
			g.fault.Store(nil)
			_ = backoff.Sleep(ctx, minTestPause)
		case <-ctx.Done():
			return
		}
	}
}

// test fails if neither the suspect nor another object can be read in time. One bad object is not the store's fault.
func (g *readGuard) test(ctx context.Context, suspect objectOffset) error {
	began := time.Now()
	before := g.delivered.Load()
	err := g.tryRead(ctx, suspect)
	if err == nil {
		return nil
	}
	if other := g.similarObject(ctx, suspect.key); other != "" {
		err = g.tryRead(ctx, objectOffset{key: other})
	}
	if !blamesStore(err) || float64(g.delivered.Load()-before) >= busyRate*max(1, time.Since(began).Seconds()) {
		return nil
	}
	return err
}

// similarObject picks another object of the same repository and kind that is large enough for a test, or returns "".
func (g *readGuard) similarObject(ctx context.Context, key string) string {
	var found []string
	listed := 0
	err := within(ctx, slowRead, func(ctx context.Context) error {
		return g.Store.List(ctx, path.Dir(path.Dir(key))+"/", "", func(object blobstore.Info) error {
			if object.Key != key && object.Size >= testReadSize {
				found = append(found, object.Key)
			}
			listed++
			if listed == maxTestCandidates {
				return errListed
			}
			return nil
		})
	})
	if err != nil && !errors.Is(err, errListed) || len(found) == 0 {
		return ""
	}
	return found[rand.IntN(len(found))]
}

func (g *readGuard) tryRead(ctx context.Context, at objectOffset) error {
	var arrived atomic.Bool
	err := within(ctx, slowRead+testReadSize*time.Second/minReadRate, func(ctx context.Context) error {
		info, err := g.Store.Stat(ctx, at.key)
		if err != nil {
			return err
		}
		n := min(info.Size, testReadSize)
		resuming := retry.New(g.Store, retry.Options{}) // continues after a cut connection, and repeats nothing else
		body, err := resuming.Get(ctx, at.key, min(at.offset, info.Size-n), n)
		if err != nil {
			return err
		}
		defer body.Close()
		// A link that stalls on large responses still passes their first few kilobytes.
		if _, err = io.CopyN(io.Discard, body, min(n, 16<<10)); err == nil {
			arrived.Store(true)
			_, err = io.Copy(io.Discard, body)
		}
		return err
	})
	if errors.Is(err, blobstore.ErrThrottled) || errors.Is(err, errNoResponse) && arrived.Load() {
		return errSlowReads
	}
	return err
}
