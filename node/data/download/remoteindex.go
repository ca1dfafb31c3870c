package download

import (
	"container/list"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

const (
	// usualChunk is the average size of a chunk.
	usualChunk = 24 << 10

	// A fetch asks for further chunks that its reader will need, which saves round trips and splits fewer frames. Their
	// number grows after a quick fetch. It halves after a slow one, and for each frame that left the cache unused.
	firstPrefetch, maxPrefetch = 128, 512
	prefetchStep               = 8
	quickFetch, slowFetch      = 2 * time.Second, 8 * time.Second
)

// remoteFrame describes a frame from another replica. All of its chunks have been verified.
type remoteFrame struct {
	domain gallery.Domain
	id     digest.Digest
	stored int // bytes
	refs   []chunk.Ref

	used  atomic.Bool
	inLRU *list.Element
}

// remoteIndex finds the frames from other replicas in the read cache, and the fetches in progress. It stands in for the
// repository's index, which is unavailable with its store, and may list other frames.
type remoteIndex struct {
	limit        int // of chunks
	mostPrefetch int
	seed         maphash.Seed

	mu       sync.Mutex
	frames   map[uint64]*remoteFrame // by a short hash of domain and chunk
	lru      list.List
	chunks   int
	flights  map[flightKey]*remoteFlight
	prefetch int // chunks
}

func newRemoteIndex(limit int, cacheBytes int64) *remoteIndex {
	most := int(min(maxPrefetch, cacheBytes/2/maxFallbacks/usualChunk))
	return &remoteIndex{
		limit:        int(min(int64(limit), cacheBytes>>10)),
		mostPrefetch: most,
		prefetch:     min(firstPrefetch, most),
		seed:         maphash.MakeSeed(),
		frames:       map[uint64]*remoteFrame{},
		flights:      map[flightKey]*remoteFlight{},
	}
}

func (x *remoteIndex) hash(domain gallery.Domain, id chunk.ID) uint64 {
	return maphash.Comparable(x.seed, frameKey{domain: domain, frame: id})
}

// find returns the frame with a chunk, or nil. x.mu is held.
func (x *remoteIndex) find(domain gallery.Domain, id chunk.ID) *remoteFrame {
	f := x.frames[x.hash(domain, id)]
	if f == nil || f.domain != domain || !slices.ContainsFunc(f.refs, func(ref chunk.Ref) bool { return ref.ID == id }) {
		return nil
	}
	return f
}

// claim is the chunks that one fetch must get. Its holder must call release.
type claim struct {
	replica gallery.ReplicaKey
	ids     []chunk.ID
	open    map[chunk.ID]*remoteFlight // those that have not arrived; guarded by remoteIndex.mu
}

// plan returns the cached frames with some of the chunks, and a flight for each of the others. It claims the chunks that
// nobody is fetching yet.
func (x *remoteIndex) plan(domain gallery.Domain, replica gallery.ReplicaKey, ids, ahead []chunk.ID,
) (cached []*remoteFrame, flights map[chunk.ID]*remoteFlight, own claim) {
	x.mu.Lock()
	defer x.mu.Unlock()
	flights = map[chunk.ID]*remoteFlight{}
	own = claim{replica: replica, open: map[chunk.ID]*remoteFlight{}}
	flightOf := func(id chunk.ID) *remoteFlight {
		key := flightKey{replica, id}
		if x.flights[key] == nil {
			x.flights[key] = &remoteFlight{done: make(chan struct{})}
			own.ids = append(own.ids, id)
			own.open[id] = x.flights[key]
		}
		return x.flights[key]
	}

	for _, id := range ids {
		if f := x.find(domain, id); f == nil {
			flights[id] = flightOf(id)
		} else if !slices.Contains(cached, f) {
			x.lru.MoveToFront(f.inLRU)
			cached = append(cached, f)
		}
	}
	for _, id := range ahead[:min(len(ahead), x.prefetch)] {
		if len(own.ids) > 0 && x.find(domain, id) == nil {
			flightOf(id)
		}
	}
	return cached, flights, own
}

// arrived records a frame that is now in the cache, and passes it to the readers that wait for its chunks.
func (x *remoteIndex) arrived(own claim, f loadedFrame) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f.inLRU = x.lru.PushFront(f.remoteFrame)
	x.chunks += len(f.refs)
	for _, ref := range f.refs {
		x.frames[x.hash(f.domain, ref.ID)] = f.remoteFrame
		if flight := own.open[ref.ID]; flight != nil {
			flight.result = f
			x.endFlight(own, ref.ID)
		}
	}
	for x.chunks > x.limit {
		x.remove(x.lru.Back().Value.(*remoteFrame))
	}
}

// release ends the flights of the claimed chunks that have not arrived.
func (x *remoteIndex) release(own claim, abandoned bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for id, flight := range own.open {
		flight.abandoned = abandoned
		x.endFlight(own, id)
	}
}

func (x *remoteIndex) endFlight(own claim, id chunk.ID) {
	close(own.open[id].done)
	delete(own.open, id)
	delete(x.flights, flightKey{own.replica, id})
}

// forget removes a frame that the cache no longer has.
func (x *remoteIndex) forget(f *remoteFrame) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if f.inLRU == nil {
		return
	}
	if !f.used.Load() {
		x.prefetch /= 2
	}
	x.remove(f)
}

func (x *remoteIndex) remove(f *remoteFrame) {
	x.lru.Remove(f.inLRU)
	f.inLRU = nil
	x.chunks -= len(f.refs)
	for _, ref := range f.refs {
		if key := x.hash(f.domain, ref.ID); x.frames[key] == f {
			delete(x.frames, key)
		}
	}
}

// adapt sizes later prefetches by the time that a fetch took.
func (x *remoteIndex) adapt(took time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if took < quickFetch {
		x.prefetch = min(x.prefetch+prefetchStep, x.mostPrefetch)
	} else if took > slowFetch {
		x.prefetch /= 2
	}
}
