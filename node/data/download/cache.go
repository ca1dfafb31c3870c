package download

import (
	"container/list"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/chunkcache"
	"loggia/internal/digest"
	"loggia/node/data/diskcache"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

const (
	// cacheIdleTimeout is how long an unused cache keeps its memory.
	cacheIdleTimeout = 10 * time.Second
	// soleReaderDelay is how long a reader of blocks must be the only one before it bypasses the cache.
	soleReaderDelay = 100 * time.Millisecond
	// cacheEntryOverhead is the approximate size of an entry without its frame.
	cacheEntryOverhead = 320
	// cacheLoadBytes limits the frames that one reader loads, and so keeps alive, at a time.
	cacheLoadBytes = 2 << 20
)

// frameKey includes the deduplication domain, so that a hit reveals nothing about another domain's content.
type frameKey struct {
	domain gallery.Domain
	frame  digest.Digest
	form   frameForm
}

type frameForm byte

const (
	asStored     frameForm = iota
	decoded                // decrypted and decompressed
	recompressed           // a piece of a file; frameKey.frame is a hash of its position
)

type cacheEntry struct {
	key    frameKey
	store  gallery.StoreID // that it is loaded from
	loaded chan struct{}
	stored []byte // set before loaded is closed; nil if the load failed
	inLRU  *list.Element

	mu       sync.Mutex
	verified []chunkPosition // chunks of a decoded frame that need no further hashing
}

// frameCache is an LRU cache of verified frames, as stored and decoded. Concurrent misses of one frame share a load.
// Frames in their stored form also go to the tier on disk.
type frameCache struct {
	disk     *diskcache.Cache // may be nil
	limit    int64
	hitBytes atomic.Int64

	mu      sync.Mutex
	entries map[frameKey]*cacheEntry // includes loads in progress
	lru     list.List
	size    int64
	idle    *time.Timer

	lastReader *replicaSet // of a block
	alternated time.Time   // when lastReader changed
}

func newFrameCache(limit int64, disk *diskcache.Cache) *frameCache {
	c := &frameCache{limit: limit, disk: disk, entries: map[frameKey]*cacheEntry{}}
	c.idle = time.AfterFunc(cacheIdleTimeout, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.shrink(0)
	})
	return c
}

// entry finds or creates an entry. Its creator must call finish.
func (c *frameCache) entry(key frameKey, store gallery.StoreID) (e *cacheEntry, created bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle.Reset(cacheIdleTimeout)
	e = c.entries[key]
	if e == nil {
		e = &cacheEntry{key: key, store: store, loaded: make(chan struct{})}
		created = true
		c.entries[key] = e
	} else if e.inLRU != nil {
		c.lru.MoveToFront(e.inLRU)
	}
	return e, created
}

// soleReader records that s reads a block, and reports whether nobody else has done so for soleReaderDelay.
func (c *frameCache) soleReader(s *replicaSet) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastReader != s && c.lastReader != nil {
		c.alternated = time.Now()
	}
	c.lastReader = s
	return time.Since(c.alternated) > soleReaderDelay
}

// find returns an entry, which may still be loading, or nil.
func (c *frameCache) find(key frameKey) *cacheEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e != nil && e.inLRU != nil {
		c.lru.MoveToFront(e.inLRU)
	}
	return e
}

// finish ends a load; stored is nil if it failed.
func (c *frameCache) finish(e *cacheEntry, stored []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(e.loaded)
	e.stored = stored
	if c.entries[e.key] != e {
		return // abandoned
	}
	if stored == nil {
		delete(c.entries, e.key)
		return
	}
	e.inLRU = c.lru.PushFront(e)
	c.size += int64(len(stored)) + cacheEntryOverhead
	c.shrink(c.limit)
}

// insert adds a verified frame to both tiers.
func (c *frameCache) insert(domain gallery.Domain, id digest.Digest, stored []byte) {
	c.remember(frameKey{domain: domain, frame: id}, stored)
	c.disk.Put(chunkcache.Chunk{Scope: string(domain), ID: id, Data: stored})
}

// remember adds a frame to the tier in memory, in place of a load that may wait for a failed store.
func (c *frameCache) remember(key frameKey, stored []byte) {
	if loading := c.find(key); loading != nil {
		c.abandon(loading)
	}
	if e, created := c.entry(key, ""); created {
		c.finish(e, stored)
	}
}

// lookup returns a stored frame from either tier, or nil. It does not wait for a load.
func (c *frameCache) lookup(domain gallery.Domain, id digest.Digest, length int) []byte {
	key := frameKey{domain: domain, frame: id}
	if e := c.find(key); e != nil {
		select {
		case <-e.loaded:
			c.idle.Reset(cacheIdleTimeout)
			c.hitBytes.Add(int64(len(e.stored)))
			return e.stored
		default:
		}
	}
	stored := c.disk.Get([]chunkcache.Ref{{Scope: string(domain), ID: id, Length: length}})[0]
	if stored != nil {
		c.remember(key, stored)
	}
	return stored
}

// abandon lets the next reader start a new load in place of an unfinished one.
func (c *frameCache) abandon(e *cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[e.key] == e && e.inLRU == nil {
		delete(c.entries, e.key)
	}
}

func (c *frameCache) shrink(limit int64) {
	for c.size > limit {
		e := c.lru.Remove(c.lru.Back()).(*cacheEntry)
		delete(c.entries, e.key)
		c.size -= int64(len(e.stored)) + cacheEntryOverhead
	}
}

// cachedView is a serve.Holding that reads a replica through the cache. A load waits only for its store, never for
// a client, the buffer pool or another load, so readers that share it cannot block each other.
type cachedView struct {
	*repository.View
	reader *Reader
	row    *gallery.Replica
	held   *heldFrames // if set, it may keep the frames of ReadFrames without a copy
}

// ReadFrame implements serve.Holding.
func (v cachedView) ReadFrame(ctx context.Context, loc index.Location, buf []byte) ([]byte, error) {
	frames, err := v.load(ctx, []index.Location{loc})
	if err != nil {
		return nil, err
	}
	return append(buf[:0], frames[0]...), nil
}

// ReadFrames implements serve.Holding. fn must not modify the frames, which are shared.
func (v cachedView) ReadFrames(ctx context.Context, locs []index.Location, o repository.ReadOptions, fn repository.UseFrame) error {
	longest := 0
	for _, loc := range locs {
		longest = max(longest, int(loc.FrameStored))
	}
	if longest == 0 {
		return nil
	}
	var room []byte
	if o.Room > 0 {
		mem, err := v.Pool.Get(ctx, o.Room)
		if err != nil {
			return err
		}
		defer mem.Release()
		room = mem.Bytes()
	}
	for group := range slices.Chunk(locs, max(1, cacheLoadBytes/longest)) {
		frames, err := v.load(ctx, group)
		if err != nil {
			return err
		}
		for i, loc := range group {
			v.held.share(frames[i])
			if err := fn(loc, frames[i], room); err != nil {
				return err
			}
		}
	}
	return nil
}

// load returns the frames at locs. They are shared and must not be modified.
func (v cachedView) load(ctx context.Context, locs []index.Location) ([][]byte, error) {
	budget.AwaitHeap(ctx)
	cache := v.reader.cache
	entries := make([]*cacheEntry, len(locs))
	own := map[digest.Digest]*cacheEntry{}
	var misses []index.Location
	for i, loc := range locs {
		var created bool
		entries[i], created = cache.entry(frameKey{domain: v.row.Domain, frame: loc.FrameID}, v.row.Store)
		if created {
			own[loc.FrameID] = entries[i]
			misses = append(misses, loc)
		}
	}
	err := v.loadMisses(ctx, misses, func(loc index.Location, stored []byte) { cache.finish(own[loc.FrameID], stored) })
	for _, e := range own {
		if e.stored == nil {
			cache.finish(e, nil)
		}
	}
	frames := make([][]byte, len(locs))
	for i := 0; i < len(locs) && err == nil; i++ {
		if e := own[locs[i].FrameID]; e != nil {
			frames[i] = e.stored
		} else {
			frames[i], err = v.await(ctx, entries[i], locs[i])
		}
	}
	return frames, err
}

// loadMisses reads frames from the disk cache, and the others from the store.
func (v cachedView) loadMisses(ctx context.Context, locs []index.Location, found func(index.Location, []byte)) error {
	disk := v.reader.cache.disk
	scope := string(v.row.Domain)
	refs := make([]chunkcache.Ref, len(locs))
	for i, loc := range locs {
		refs[i] = chunkcache.Ref{Scope: scope, ID: loc.FrameID, Length: int(loc.FrameStored)}
	}
	var misses []index.Location
	for i, stored := range disk.Get(refs) {
		if stored == nil {
			misses = append(misses, locs[i])
		} else {
			found(locs[i], stored)
		}
	}
	return v.LoadFrames(ctx, misses, func(loc index.Location, stored []byte) {
		disk.Put(chunkcache.Chunk{Scope: scope, ID: loc.FrameID, Data: stored})
		found(loc, stored)
	})
}

// await waits for another reader's load. If that fails or its store is down, the waiting readers share a new load.
func (v cachedView) await(ctx context.Context, e *cacheEntry, loc index.Location) ([]byte, error) {
	for ctx.Err() == nil {
		select {
		case <-e.loaded:
			if e.stored == nil {
				return v.ReadFrame(ctx, loc, nil)
			}
			v.reader.cache.hitBytes.Add(int64(len(e.stored)))
			return e.stored, nil
		case <-time.After(stallTimeout / 4):
			if repos := v.reader.o.Repos; repos.Suspect(e.store) && !repos.Suspect(v.row.Store) {
				v.reader.cache.abandon(e)
				return v.ReadFrame(ctx, loc, nil)
			}
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}
