package download

import (
	"context"
	"sync"
	"time"

	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/replicate"
	"loggia/transfer/serve"
)

// haveWait is how long a request for pieces waits for new ones before it returns none.
const haveWait = 3 * time.Second

// Seeds holds the replicas that this node is still writing, so that other nodes can already read from them. It is safe
// for concurrent use.
type Seeds struct {
	mu    sync.Mutex
	seeds map[gallery.DiskID]*Seed
	begun chan struct{} // closed and replaced by Begin
}

func NewSeeds() *Seeds { return &Seeds{seeds: map[gallery.DiskID]*Seed{}, begun: make(chan struct{})} }

// Seed is the part of a replica that has been written so far. It is a serve.Holding that finds nothing after End.
type Seed struct {
	serve.Holding
	share *replicate.Share
	r     *Seeds
	disk  gallery.DiskID

	mu    sync.RWMutex // held during lookups
	ended bool         // guarded by mu
}

// Begin registers a replica that is being written. Call End before closing what h reads from. If this node writes
// several replicas of a disk, it serves the one that began last.
func (r *Seeds) Begin(disk gallery.DiskID, h serve.Holding, share *replicate.Share) *Seed {
	s := &Seed{Holding: h, share: share, r: r, disk: disk}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seeds[disk] = s
	close(r.begun)
	r.begun = make(chan struct{})
	return s
}

// Of returns the seed of a disk, or nil if this node is not replicating it.
func (r *Seeds) Of(disk gallery.DiskID) *Seed {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seeds[disk]
}

// Have returns the pieces of a disk that were announced after m. It waits a few seconds for new ones. A disk without a
// seed has none.
func (r *Seeds) Have(ctx context.Context, disk gallery.DiskID, m replicate.Mark) replicate.Have {
	r.mu.Lock()
	s := r.seeds[disk]
	begun := r.begun
	r.mu.Unlock()
	if s != nil {
		return s.share.Since(ctx, m, haveWait)
	}
	// The caller expects replication to start here. Wait, so that it does not poll in a tight loop.
	t := time.NewTimer(haveWait / 3)
	defer t.Stop()
	select {
	case <-t.C:
	case <-begun:
	case <-ctx.Done():
	}
	return replicate.Have{Mark: m}
}

// End unregisters the seed and waits for running lookups. Chunks that were found earlier may still be read, or be
// reported as missing.
func (s *Seed) End() {
	s.r.mu.Lock()
	if s.r.seeds[s.disk] == s {
		delete(s.r.seeds, s.disk)
	}
	s.r.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
}

// LookupAll implements serve.Holding.
func (s *Seed) LookupAll(ids []chunk.ID, found func(i int, loc index.Location) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.ended {
		return nil
	}
	return s.Holding.LookupAll(ids, found)
}

// DataKey implements repository.KeySource.
func (s *Seed) DataKey(ctx context.Context) (*frame.Key, error) { return serve.DataKey(ctx, s.Holding) }
