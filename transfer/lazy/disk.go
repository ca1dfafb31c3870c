// Package lazy provides random access to a remote disk. It fetches and verifies chunks on demand and keeps them in a
// local cache.
package lazy

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"loggia/internal/chunkcache"
	"loggia/internal/userdir"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/pull"
)

// Options configures a Disk. All fields are required.
type Options struct {
	Root      chunk.ID
	CacheDir  string // default: that of loggia nbd
	CacheSize int64  // bytes; default 10 GiB
	Log       *slog.Logger
}

const defaultCacheSize = 10 << 30

// extent is a chunk at a guest offset.
type extent struct {
	chunk.Ref
	at int64
}

func (e extent) end() int64 { return e.at + int64(e.Length) }

// copyTo copies the extent's data into p, which holds the guest bytes from off, as far as they overlap.
func (e extent) copyTo(p []byte, off int64, data []byte) {
	copy(p[max(0, e.at-off):], data[max(0, off-e.at):])
}

// Disk is a remote disk that is read through the cache. It is safe for concurrent use, except for Close.
type Disk struct {
	source  Source
	outline outline
	leaves  *leafStore
	cache   *chunkcache.Cache
	decoder *codec.Decoder
	log     *slog.Logger

	cacheSize     int64
	wasWarm       bool         // the cache had content when the disk was opened
	leafUses      sync.Map     // by span: the minute in which the cache last learned of a use of its leaf
	alwaysWhole   bool         // every Open gets all leaves, so they need no cache
	cacheFailures atomic.Int64 // failed writes to the cache
	recording     recording
	misses        misses
	lastRead      atomic.Pointer[chunkcache.Chunk] // the last chunk loaded from the cache; a sequential read begins in it

	// ctx is the context of all fetches. Several reads can wait for one fetch, so it ends with Close and not with a read.
	ctx     context.Context
	cancel  context.CancelFunc
	fetches sync.WaitGroup

	demandSlots, backgroundSlots chan struct{} // semaphores
	leafSlots                    chan struct{} // semaphores
	fetched                      atomic.Int64
	lastMiss                     atomic.Pointer[time.Time]
	readWarning, writeWarning    rate.Sometimes
	readAhead                    readAhead

	mu           sync.Mutex
	inFlight     map[chunk.ID]*pending
	queued       []queuedRead           // oldest first
	leafRequests map[int64]*leafRequest // by span
}

// Open downloads and verifies the manifest. If the disk is large, the leaves are left until they are needed.
func Open(ctx context.Context, source Source, o Options) (*Disk, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.CacheSize = cmp.Or(o.CacheSize, defaultCacheSize)
	if o.CacheDir == "" {
		dir, err := userdir.Cache()
		if err != nil {
			return nil, fmt.Errorf("open the cache: %w", err)
		}
		o.CacheDir = filepath.Join(dir, "nbd")
	}

	d := &Disk{
		source:          source,
		leaves:          newLeafStore(o.CacheDir),
		log:             o.Log,
		cacheSize:       o.CacheSize,
		inFlight:        map[chunk.ID]*pending{},
		demandSlots:     make(chan struct{}, demandRequests),
		backgroundSlots: make(chan struct{}, backgroundRequests),
		leafRequests:    map[int64]*leafRequest{},
		leafSlots:       make(chan struct{}, demandRequests),
	}
	d.readWarning.Interval, d.writeWarning.Interval = time.Minute, time.Minute
	d.lastMiss.Store(&time.Time{})
	var err error
	if d.cache, err = chunkcache.Open(ctx, o.CacheDir, o.CacheSize); err != nil {
		return nil, fmt.Errorf("open the cache: %w", err)
	}
	err = d.source.Outline(ctx, smallDiskChunks, func(in pull.NodeReader) (err error) {
		d.outline, err = readOutline(ctx, in, o.Root, d.leaves.put)
		return err
	})
	if err != nil {
		d.leaves.close()
		return nil, fmt.Errorf("read the manifest: %w", err)
	}
	if d.decoder, err = codec.NewDecoder(decoders); err != nil {
		d.leaves.close()
		return nil, err
	}
	d.wasWarm = d.cache.Used() > 0
	d.alwaysWhole = d.outline.root.Chunks <= smallDiskChunks && d.hasLeaves(d.outline.spans)
	d.ctx, d.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return d, nil
}

// Close stops all fetches. Other calls must have returned.
func (d *Disk) Close() {
	d.cancel()
	d.fetches.Wait()
	d.decoder.Close()
	d.leaves.close()
}

func (d *Disk) Size() int64 { return d.outline.root.Length }

// Fetched returns the compressed bytes received so far, without the manifest.
func (d *Disk) Fetched() int64 { return d.fetched.Load() }

// Read fills p with the bytes at off.
func (d *Disk) Read(ctx context.Context, p []byte, off int64) error {
	if off < 0 || off > d.Size()-int64(len(p)) {
		return fmt.Errorf("%d bytes at offset %d are outside the %d-byte disk", len(p), off, d.Size())
	}
	end := off + int64(len(p))
	runs, local := d.localChunks(off, end)
	if !local {
		d.misses.add(1)
		defer d.misses.add(-1)
		d.lastMiss.Store(new(time.Now()))
		var err error
		if runs, err = d.chunks(ctx, off, end); err != nil {
			return err
		}
	}
	missing := d.readCached(p, off, runs)
	if local && len(missing) > 0 {
		d.misses.add(1)
		defer d.misses.add(-1)
	}
	results := d.requestMerged(missing)
	d.prefetch(d.readAhead.next(off, end))
	for i := range results {
		d.lastMiss.Store(new(time.Now()))
		data, err := results[i].wait(ctx, missing[i])
		// A shared request can fail because of another chunk, or time out just after this read has joined it.
		if err != nil && ctx.Err() == nil && results[i].shared {
			data, err = d.request(missing[i:i+1], d.demandSlots)[0].wait(ctx, missing[i])
		}
		if err != nil {
			return err
		}
		missing[i].copyTo(p, off, data)
	}
	return nil
}

// ReadCached is like Read, but never waits for the network. If the cache lacks any of the bytes, it returns false, and
// the content of p is undefined.
func (d *Disk) ReadCached(p []byte, off int64) bool {
	if off < 0 || off > d.Size()-int64(len(p)) {
		return false
	}
	end := off + int64(len(p))
	runs, local := d.localChunks(off, end)
	if !local || len(d.readCached(p, off, runs)) > 0 {
		return false
	}
	d.prefetch(d.readAhead.next(off, end))
	return true
}

// readCached adds the read to d.recording and fills p from the cache. It returns the extents that are not cached, and
// leaves their part of p zeroed.
func (d *Disk) readCached(p []byte, off int64, runs []chunkRun) (missing []extent) {
	clear(p)
	last := d.lastRead.Load()
	var others []extent
	for _, r := range runs {
		d.recording.add(r)
		for _, e := range r.extents {
			if last != nil && last.ID == e.ID && len(last.Data) == int(e.Length) {
				e.copyTo(p, off, last.Data)
			} else {
				others = append(others, e)
			}
		}
	}

	for batch := range slices.Chunk(others, cacheBatch) {
		for i, data := range d.cached(batch) {
			if e := batch[i]; data == nil {
				missing = append(missing, e)
			} else {
				e.copyTo(p, off, data)
				d.lastRead.Store(&chunkcache.Chunk{ID: e.ID, Data: data})
			}
		}
	}
	return missing
}

// cacheBatch is how many chunks are loaded from the cache and hashed together.
const cacheBatch = 32

// cached returns the chunks from the cache, with nil for each that is absent or corrupt there.
func (d *Disk) cached(extents []extent) [][]byte {
	refs := make([]chunkcache.Ref, len(extents))
	for i, e := range extents {
		refs[i] = chunkcache.Ref{ID: e.ID, Length: int(e.Length)}
	}
	chunks, err := d.cache.Get(refs)
	if err != nil {
		d.readWarning.Do(func() { d.log.Warn("cannot use a cached chunk; fetching it again", "error", err) })
	}
	return chunks
}
