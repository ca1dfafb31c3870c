// Package diskcache is the read cache's tier on local disk. It holds frames as they are stored, and verifies each one that
// it reads. It returns no errors: a cache that is damaged, full, missing or stuck only has fewer hits.
package diskcache

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/internal/chunkcache"
	"loggia/internal/diskspace"
)

const (
	// diskTimeout is how long a reader waits for the disk. After that, all readers bypass it until it responds.
	diskTimeout = 3 * time.Second
	// sizeTimeout is how long UsableSize waits for the disk.
	sizeTimeout = time.Second
	// queuedFrames is how many frames may wait to be written.
	queuedFrames = 16
	// recheckInterval is how often an idle cache checks its directory and the free space.
	recheckInterval = 30 * time.Second
)

var errSlow = fmt.Errorf("the disk has not responded for %v", diskTimeout)

// Options configures a Cache.
type Options struct {
	Dir  string
	Size int64
	Log  *slog.Logger
}

// Cache is safe for concurrent use. A nil Cache holds nothing.
type Cache struct {
	o     Options
	files *chunkcache.Cache
	space *diskspace.Meter

	queue     chan chunkcache.Chunk
	unwritten sync.Map // chunkcache.Ref -> []byte, for the frames in the queue

	overdueReads  atomic.Int64
	writesOverdue atomic.Bool
	writeErr      atomic.Pointer[error] // of the last write

	hitBytes, writtenBytes, failures atomic.Int64
}

// New returns a cache that stores frames while Run runs, or nil if the size is 0.
func New(o Options) *Cache {
	if o.Size == 0 {
		return nil
	}
	files := chunkcache.At(o.Dir, o.Size)
	return &Cache{o: o, files: files, space: diskspace.New(o.Dir, files), queue: make(chan chunkcache.Chunk, queuedFrames)}
}

// Space returns the meter through which the rest of the node gets the cache's space. It is nil for a nil Cache.
func (c *Cache) Space() *diskspace.Meter {
	if c == nil {
		return nil
	}
	return c.space
}

// UsableSize returns the bytes that the cache can hold now. That is less than Size on a file system that lacks the space,
// and 0 while the cache does not work.
func (c *Cache) UsableSize() int64 {
	if c == nil || c.Err() != nil {
		return 0
	}
	result := make(chan int64, 1)
	go func() {
		if room, known := c.space.CacheRoom(); known {
			result <- min(room, c.o.Size)
		} else {
			result <- c.o.Size
		}
	}()
	select {
	case size := <-result:
		return size
	case <-time.After(sizeTimeout):
		return 0
	}
}

// Size returns the limit in bytes.
func (c *Cache) Size() int64 {
	if c == nil {
		return 0
	}
	return c.o.Size
}

// Get returns the verified bytes of each frame, or nil for a miss. They must not be modified.
func (c *Cache) Get(refs []chunkcache.Ref) [][]byte {
	if c == nil || len(refs) == 0 || c.overdueReads.Load() > 0 {
		return make([][]byte, len(refs))
	}
	result := make(chan [][]byte, 1)
	go func() { result <- c.read(refs) }()
	select {
	case frames := <-result:
		return frames
	case <-time.After(diskTimeout):
	}
	c.failures.Add(1)
	c.overdueReads.Add(1)
	go func() {
		<-result
		c.overdueReads.Add(-1)
	}()
	return make([][]byte, len(refs))
}

func (c *Cache) read(refs []chunkcache.Ref) [][]byte {
	queued := make([]any, len(refs))
	for i, ref := range refs { // first, because a frame moves from the queue to its file
		queued[i], _ = c.unwritten.Load(ref)
	}
	frames, err := c.files.Get(refs)
	if err != nil {
		c.failures.Add(1)
		c.o.Log.Warn("the disk cache has unreadable data, which is fetched again", "error", err)
	}
	for i := range frames {
		if stored, ok := queued[i].([]byte); ok {
			frames[i] = stored
		}
		c.hitBytes.Add(int64(len(frames[i])))
	}
	return frames
}

// Put queues a verified frame, which must not be modified afterwards. It waits while the queue is full, since a dropped
// frame would have to be fetched again.
func (c *Cache) Put(frame chunkcache.Chunk) {
	if c == nil || c.writesOverdue.Load() && len(c.queue) == cap(c.queue) {
		return
	}
	c.unwritten.Store(frame.Ref(), frame.Data)
	select {
	case c.queue <- frame:
	case <-time.After(diskTimeout):
		c.unwritten.Delete(frame.Ref())
		c.failures.Add(1)
		c.writesOverdue.Store(true)
	}
}

// Run writes the queued frames until ctx ends. It does not wait for a stuck disk then.
func (c *Cache) Run(ctx context.Context) error {
	if c == nil {
		<-ctx.Done()
		return nil
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for frames := []chunkcache.Chunk(nil); ctx.Err() == nil; frames = c.nextBatch(ctx) {
			c.record(frames, c.write(ctx, frames))
		}
	}()
	<-ctx.Done()
	select {
	case <-stopped:
	case <-time.After(diskTimeout):
	}
	return nil
}

// nextBatch returns the queued frames, or none after recheckInterval.
func (c *Cache) nextBatch(ctx context.Context) (frames []chunkcache.Chunk) {
	select {
	case frame := <-c.queue:
		frames = append(frames, frame)
	case <-time.After(recheckInterval):
	case <-ctx.Done():
	}
	for range len(c.queue) {
		frames = append(frames, <-c.queue)
	}
	return frames
}

func (c *Cache) record(frames []chunkcache.Chunk, err error) {
	written := err == nil
	if errors.Is(err, diskspace.ErrNotCached) {
		err = nil
	}
	c.writeErr.Store(&err)
	c.writesOverdue.Store(false)
	if err != nil {
		c.failures.Add(1)
	}
	for _, frame := range frames {
		c.unwritten.Delete(frame.Ref())
		if written {
			c.writtenBytes.Add(int64(len(frame.Data)))
		}
	}
}

func (c *Cache) write(ctx context.Context, frames []chunkcache.Chunk) error {
	var needed int64
	for _, frame := range frames {
		needed += int64(len(frame.Data))
	}
	if needed > c.o.Size/2 && len(frames) > 1 {
		return errors.Join(c.write(ctx, frames[:len(frames)/2]), c.write(ctx, frames[len(frames)/2:]))
	}
	return c.space.CachePut(ctx, frames)
}

// Err returns why the cache currently does not work, or nil.
func (c *Cache) Err() error {
	if c == nil {
		return nil
	}
	if c.overdueReads.Load() > 0 || c.writesOverdue.Load() {
		return errSlow
	}
	if err := c.writeErr.Load(); err != nil {
		return *err
	}
	return nil
}

// Collectors returns the cache's metrics. They stay at 0 for a nil Cache.
func (c *Cache) Collectors() []prometheus.Collector {
	if c == nil {
		c = &Cache{}
	}
	value := func(n *atomic.Int64) func() float64 { return func() float64 { return float64(n.Load()) } }
	return []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_disk_cache_hit_bytes_total",
			Help: "Stored bytes read from the disk cache."}, value(&c.hitBytes)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_disk_cache_written_bytes_total",
			Help: "Stored bytes written to the disk cache."}, value(&c.writtenBytes)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_disk_cache_errors_total",
			Help: "Reads and writes of the disk cache that failed, timed out or found damage."}, value(&c.failures)),
	}
}
