package outgoing

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"loggia/internal/backoff"
	"loggia/internal/hostfs"
)

// Settings for reading a file by ranges.
const (
	blockSize = 4 << 20
	maxBlocks = 6
	maxAhead  = maxBlocks - 2 // blocks that are fetched ahead share the memory of the cache
	maxTries  = 4             // per block, for transient errors
	scattered = 2             // after fetching this multiple of the file's size, download the whole file instead
)

// Blocks provides random access to a remote file, through a cache of 4 MiB blocks. If the access pattern makes it fetch
// blocks repeatedly, or after Keep, it also stores them on disk. It is safe for concurrent use.
//
// A block that is fetched again must have the same content, or the read fails with ErrChanged. A checksum that was
// verified in one pass therefore holds for all later reads, whatever the server's ETag says.
type Blocks struct {
	ctx      context.Context
	size     int64
	scratch  Scratch
	progress Progress
	fetch    func(b []byte, off int64) error

	mu      sync.Mutex
	blocks  []*block // guarded by mu; most recently used last
	fetched int64    // guarded by mu; bytes

	sums map[int64][sha256.Size]byte // guarded by mu; of each block's first fetch, by offset

	local atomic.Pointer[localCopy] // nil until blocks are stored on disk
	ahead atomic.Int64              // how many blocks are fetched before they are read

	copying sync.Once
	failed  error // of the download that scattered reads start
}

type block struct {
	n          int64
	concurrent bool          // it is fetched ahead, or beside such a block, which may be why the server refuses it
	done       chan struct{} // closed when data or err is set
	data       []byte
	err        error
}

// NewBlocks returns a reader for a file of the given size, usable until ctx ends. fetch must fill b from offset off,
// always from the same version of the file. It marks permanent errors with Final. If the file must be downloaded, it is
// stored in scratch, and progress (if non-nil) receives the byte count.
func NewBlocks(ctx context.Context, size int64, scratch Scratch, progress Progress, fetch func(b []byte, off int64) error) *Blocks {
	if progress == nil {
		progress = func(int64, int64) {}
	}
	return &Blocks{ctx: ctx, size: size, scratch: scratch, progress: progress, fetch: fetch, sums: map[int64][sha256.Size]byte{}}
}

// Size is the length in bytes.
func (f *Blocks) Size() int64 { return f.size }

// Close removes the downloaded file, if any. No reads may be in progress.
func (f *Blocks) Close() error {
	f.copying.Do(func() { f.failed = os.ErrClosed })
	f.ahead.Store(0)
	f.local.Load().drop(os.ErrClosed)
	return nil
}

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
			f.copying.Do(func() { f.failed = f.copy() })
			if err := cmp.Or(f.failed, f.local.Load().dropped()); err != nil {
				return done, err
			}
		}
		n := int(min(int64(len(p)-done), blockSize-at%blockSize, f.size-at))
		if err := f.readInBlock(p[done:done+n], at); err != nil {
			return done, err
		}
		done += n
	}
	return done, nil
}

// Keep prepares for reading the whole file more than once. If the disk has ample room, each block is stored there when it is
// first fetched, and up to the given number of blocks are fetched ahead. The copy is dropped if other work needs its space,
// and reads then fetch their blocks again. Call Keep before the first read.
func (f *Blocks) Keep(ahead int) {
	unused := Scratch{Dir: f.scratch.Dir} // the copy is optional, so it takes nothing from the disk cache
	room, err := unused.Room()
	keepFree := max(room, maxReserve)
	if err != nil || f.size > min(room/2, 2*room-keepFree) {
		return
	}
	if local, err := newLocalCopy(unused, f.size, keepFree); err == nil {
		f.local.Store(local)
		f.ahead.Store(int64(min(ahead, maxAhead)))
	}
}

// Local reports whether the whole file is on disk, so that reads in any order are cheap.
func (f *Blocks) Local() bool { return f.local.Load().complete() }

func (f *Blocks) outOfOrder() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fetched > scattered*f.size+maxBlocks*blockSize
}

// copy downloads the whole file to disk.
func (f *Blocks) copy() error {
	room, err := f.scratch.Room()
	if err != nil {
		return err
	}
	if f.size > room {
		return fmt.Errorf("%w: the format needs a temporary file of %d bytes, and the limit (half the free space) is %d",
			ErrNoRoom, f.size, room)
	}
	local, err := newLocalCopy(f.scratch, f.size, Reserve(room))
	if err != nil {
		return err
	}
	f.local.Swap(local).drop(os.ErrClosed)
	buf := make([]byte, min(blockSize, f.size))
	for at := int64(0); at < f.size; at += blockSize {
		b := buf[:min(blockSize, f.size-at)]
		if err := f.fetchWithRetry(b, at, maxTries); err != nil {
			return err
		}
		if !local.store(at/blockSize, b) {
			return local.dropped()
		}
		f.progress(at+int64(len(b)), f.size)
	}
	return nil
}

// spoolIn creates an unlinked temporary file, which disappears when the process ends.
func spoolIn(dir string) (*os.File, error) { return hostfs.CreateUnlinked(dir, "import-") }

// readInBlock fills p from an offset, within one block. Concurrent callers share one fetch. Failures are not cached.
func (f *Blocks) readInBlock(p []byte, at int64) error {
	n := at / blockSize
	f.readAhead(n)
	for !f.local.Load().read(p, at) {
		b, isNew := f.cached(n, false)
		if b == nil { // it has just been stored
			continue
		}
		if isNew {
			f.load(b)
		}
		<-b.done
		if b.err == nil {
			copy(p, b.data[at%blockSize:])
			return nil
		}
		if !b.concurrent || errors.Is(b.err, ErrChanged) {
			return b.err
		}
		f.awaitFetches() // and then repeat the request alone
	}
	return nil
}

// readAhead starts to fetch the blocks that follow block n, if there is a local copy to store them in.
func (f *Blocks) readAhead(n int64) {
	if f.local.Load().dropped() != nil {
		f.ahead.Store(0)
	}
	last := min(n+f.ahead.Load(), (f.size-1)/blockSize)
	for next := n + 1; next <= last; next++ {
		if b, isNew := f.cached(next, true); isNew {
			go f.load(b)
		}
	}
}

// load fetches a block that cached has just added. The block stays in memory unless it failed or is on disk.
func (f *Blocks) load(b *block) {
	defer close(b.done)
	tries := maxTries
	if b.concurrent {
		tries = 1
	}
	b.data = make([]byte, min(blockSize, f.size-b.n*blockSize))
	b.err = f.fetchWithRetry(b.data, b.n*blockSize, tries)
	if b.err != nil || f.local.Load().store(b.n, b.data) {
		f.forget(b)
	}
}

// fetching returns the blocks in memory that have not arrived yet. The caller must hold f.mu.
func (f *Blocks) fetching() []*block {
	return slices.DeleteFunc(slices.Clone(f.blocks), func(b *block) bool {
		select {
		case <-b.done:
			return true
		default:
			return false
		}
	})
}

func (f *Blocks) awaitFetches() {
	f.mu.Lock()
	blocks := f.fetching()
	f.mu.Unlock()
	for _, b := range blocks {
		<-b.done
	}
}

// fetchWithRetry fills b with the block at offset off, retrying transient errors.
func (f *Blocks) fetchWithRetry(b []byte, off int64, tries int) error {
	f.mu.Lock()
	f.fetched += int64(len(b))
	f.mu.Unlock()
	waits := backoff.New(backoff.Policy{Base: time.Second, Max: 10 * time.Second}, nil)
	for try := 1; ; try++ {
		err := f.fetch(b, off)
		if err == nil {
			return f.checkUnchanged(b, off)
		}
		f.ahead.Store(0) // the server may limit its connections
		if try == tries || !transient(err) || backoff.Sleep(f.ctx, waits.Next()) != nil {
			return err
		}
	}
}

// checkUnchanged records the SHA-256 of a block, and fails if an earlier fetch had another.
func (f *Blocks) checkUnchanged(b []byte, off int64) error {
	sum := sha256.Sum256(b)
	f.mu.Lock()
	defer f.mu.Unlock()
	if first, ok := f.sums[off]; ok && first != sum {
		return fmt.Errorf("%w: the server sent different data for offset %d than before", ErrChanged, off)
	}
	f.sums[off] = sum
	return nil
}

// Final marks a fetch error as permanent.
type Final struct{ Err error }

// Error returns the message of the wrapped error.
func (f Final) Error() string { return f.Err.Error() }

// Unwrap returns the error that was marked.
func (f Final) Unwrap() error { return f.Err }

// transient reports whether a retry may succeed.
func transient(err error) bool {
	for _, final := range []error{ErrForbidden, ErrInvalid, ErrMissing, ErrRefused, ErrChanged, ErrTooLarge, ErrContent} {
		if errors.Is(err, final) {
			return false
		}
	}
	return !errors.As(err, new(Final))
}

// cached returns block n in memory, or nil if it is on disk. If it is new, the caller must load it. A block for a
// read-ahead is added only if that evicts no other.
func (f *Blocks) cached(n int64, ahead bool) (b *block, isNew bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.local.Load().has(n) || ahead && len(f.blocks) > maxAhead {
		return nil, false
	}
	if i := slices.IndexFunc(f.blocks, func(b *block) bool { return b.n == n }); i >= 0 {
		b = f.blocks[i]
		f.blocks = append(slices.Delete(f.blocks, i, i+1), b)
		return b, false
	}
	besideAhead := slices.ContainsFunc(f.fetching(), func(b *block) bool { return b.concurrent })
	b = &block{n: n, concurrent: ahead || besideAhead, done: make(chan struct{})}
	f.blocks = append(f.blocks, b)
	if len(f.blocks) > maxBlocks {
		f.blocks = slices.Delete(f.blocks, 0, 1)
	}
	return b, true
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
