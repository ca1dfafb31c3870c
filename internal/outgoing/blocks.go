package outgoing

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"loggia/internal/backoff"
	"loggia/internal/hostfs"
)

// The cache of a file that is read by ranges.
const (
	blockSize = 4 << 20
	maxBlocks = 6
	maxTries  = 4 // for one block, where what went wrong may pass
	scattered = 2 // times the file's size were fetched: it is read out of order, and a copy is cheaper
)

// Blocks reads a remote file at random by blocks of 4 MiB, of which it keeps the last ones. What is read so much out of order that blocks come again and
// again is copied to disk. It is safe for use by many goroutines.
type Blocks struct {
	ctx   context.Context
	size  int64
	dir   string
	told  func(done int64)
	fetch func(b []byte, off int64) error

	mu      sync.Mutex
	blocks  []*block // guarded by mu; most recently used last
	fetched int64    // guarded by mu; bytes

	copying sync.Once
	spool   *os.File // written by copying
	failed  error    // of copying
}

type block struct {
	n    int64
	once sync.Once
	data []byte
	err  error
}

// NewBlocks reads a file of that size until ctx ends. fetch fills b with the bytes from off on, all of one state of the file, or fails, with a Final error for
// good. dir is where a copy goes if one is needed, and told hears how many bytes of that there are; it may be nil.
func NewBlocks(ctx context.Context, size int64, dir string, told func(done int64), fetch func(b []byte, off int64) error) *Blocks {
	if told == nil {
		told = func(int64) {}
	}
	return &Blocks{ctx: ctx, size: size, dir: dir, told: told, fetch: fetch}
}

// Size is the length in bytes.
func (f *Blocks) Size() int64 { return f.size }

// Close removes the copy, if there is one. Nobody reads any more.
func (f *Blocks) Close() error {
	f.copying.Do(func() { f.failed = os.ErrClosed })
	if f.spool == nil {
		return nil
	}
	return f.spool.Close()
}

// ReadAt implements io.ReaderAt.
func (f *Blocks) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("read at %d: negative", off)
	}
	done := 0
	for done < len(p) {
		at := off + int64(done)
		if at >= f.size {
			return done, io.EOF
		}
		if f.outOfOrder() {
			if f.copying.Do(f.copy); f.failed != nil {
				return done, f.failed
			}
			n, err := f.spool.ReadAt(p[done:], at)
			return done + n, err
		}
		data, err := f.block(at / blockSize)
		if err != nil {
			return done, err
		}
		done += copy(p[done:], data[at%blockSize:])
	}
	return done, nil
}

func (f *Blocks) outOfOrder() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fetched > scattered*f.size+maxBlocks*blockSize
}

// copy takes the whole file to disk.
func (f *Blocks) copy() {
	room, err := Room(f.dir)
	if err == nil && f.size > room {
		err = fmt.Errorf("%w: the format needs a temporary file of %d bytes, and the limit (half the free space) is %d", ErrNoRoom, f.size, room)
	}
	if err == nil {
		f.spool, err = spoolIn(f.dir)
	}
	buf := make([]byte, min(blockSize, f.size))
	for at := int64(0); err == nil && at < f.size; at += blockSize {
		b := buf[:min(blockSize, f.size-at)]
		if err = f.patiently(b, at); err == nil {
			_, err = f.spool.WriteAt(b, at)
			f.told(at + int64(len(b)))
		}
	}
	f.failed = err
}

// spoolIn makes a file without a name: it goes with the process.
func spoolIn(dir string) (*os.File, error) { return hostfs.CreateUnlinked(dir, "import-") }

// block returns one block; it is fetched once, whoever asks, and again after a failure.
func (f *Blocks) block(n int64) ([]byte, error) {
	b := f.cached(n)
	b.once.Do(func() {
		data := make([]byte, min(blockSize, f.size-n*blockSize))
		if b.err = f.patiently(data, n*blockSize); b.err == nil {
			b.data = data
		}
	})
	if b.err != nil {
		f.forget(b)
	}
	return b.data, b.err
}

// patiently fetches bytes, some times where what goes wrong may pass.
func (f *Blocks) patiently(b []byte, off int64) error {
	f.mu.Lock()
	f.fetched += int64(len(b))
	f.mu.Unlock()
	waits := backoff.New(backoff.Policy{Base: time.Second, Max: 10 * time.Second}, nil)
	for try := 1; ; try++ {
		err := f.fetch(b, off)
		if err == nil || try == maxTries || !passing(err) || backoff.Sleep(f.ctx, waits.Next()) != nil {
			return err
		}
	}
}

// Final marks an error of fetching after which the same request cannot succeed.
type Final struct{ Err error }

// Error says what it was.
func (f Final) Error() string { return f.Err.Error() }

// Unwrap returns the error that was marked.
func (f Final) Unwrap() error { return f.Err }

// passing says whether the same request may succeed soon.
func passing(err error) bool {
	for _, final := range []error{ErrForbidden, ErrInvalid, ErrMissing, ErrRefused, ErrChanged, ErrTooLarge, ErrContent} {
		if errors.Is(err, final) {
			return false
		}
	}
	return !errors.As(err, new(Final))
}

func (f *Blocks) cached(n int64) *block {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, b := range f.blocks {
		if b.n == n {
			f.blocks = append(append(f.blocks[:i:i], f.blocks[i+1:]...), b)
			return b
		}
	}
	b := &block{n: n}
	f.blocks = append(f.blocks, b)
	if len(f.blocks) > maxBlocks {
		f.blocks = f.blocks[1:]
	}
	return b
}

func (f *Blocks) forget(b *block) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, x := range f.blocks {
		if x == b {
			f.blocks = append(f.blocks[:i:i], f.blocks[i+1:]...)
			return
		}
	}
}
