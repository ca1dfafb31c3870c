// Package intake is the node side of a publish. It receives batches, verifies every byte and builds a replica, which
// counts as complete once it is committed to the Raft log.
package intake

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

const (
	// checkpointEvery is the number of stored bytes between checkpoints. After a crash, the client reads the spans
	// finished since the last checkpoint again. It need not send them again, because packs are uploaded as they fill
	// and the next session adopts them. A crash loses only the open packs and the batches in flight (DESIGN.md).
	checkpointEvery = 256 << 20

	// maxParallel limits concurrent batches. Additional ones wait.
	maxParallel = inflight.Max
	// usualParallel is the most batches that a near client with few cores sends at once. More may use spare memory.
	usualParallel = 4

	// DefaultScratch is the size in bytes of the scratch pool that is used if Config.Scratch is nil.
	DefaultScratch = 16 << 20
)

// Config describes an upload and its destination.
type Config struct {
	Repository *repository.Repository
	// View is the repository's live index, which contains the base versions.
	View *repository.View
	// Epoch is the epoch of the upload's lease. Predecessors are the epochs that it supersedes, oldest first.
	Epoch        uint64
	Predecessors []uint64
	// Skip reports whether a key is marked for deletion and must not be adopted. It may be nil.
	Skip func(key string) bool

	Length int64 // guest bytes of the disk
	Params chunk.Params
	Bases  []chunk.ID // manifest roots of the versions that the client named and may read

	// Pool provides memory for packs, and Scratch for decoding batches. They must be different pools: a holder of
	// scratch memory may wait for a pack, but never the reverse. If Scratch is nil, a pool of DefaultScratch bytes is
	// used.
	Pool    *buffer.Pool
	Scratch *buffer.Pool
	Decoder frame.Decompressor
	Encoder frame.Compressor // compresses tree nodes; nil stores them uncompressed

	TempDir string // directory for id sets that outgrow memory
}

func (c Config) withDefaults() (Config, error) {
	if c.Repository == nil || c.View == nil || c.Pool == nil || c.Decoder == nil || c.Epoch == 0 {
		return c, fmt.Errorf("intake needs a repository, a view, a pool, a decoder and an epoch")
	}
	if c.Params == (chunk.Params{}) {
		c.Params = chunk.DefaultParams()
	}
	if c.Scratch == nil {
		c.Scratch = buffer.New(DefaultScratch)
	}
	if c.Scratch == c.Pool {
		return c, fmt.Errorf("intake needs a scratch pool of its own")
	}
	return c, nil
}

// Session is one upload on one node, under one lease. It is safe for concurrent use.
//
// Lock order: slots, checkpointing, mu. The store is never called with mu held.
type Session struct {
	Config
	shape manifest.Shape
	repo  *uploadStore
	bases *idset.Set // chunks of the base versions

	lifetime context.Context // ends with Close
	end      context.CancelFunc

	batches       atomic.Uint64       // number of batches started
	receiving     atomic.Int64        // batches in progress
	slots         *semaphore.Weighted // a batch takes one of maxParallel; Commit and Close take all
	checkpointing *semaphore.Weighted // held while a checkpoint is written

	mu           sync.Mutex
	closed       bool
	result       *Result              // set by Commit
	done         map[int64]finished   // by span
	unlisted     map[int64]struct{}   // spans in done that no checkpoint lists yet
	pending      map[int64]*pending   // by span
	pendingBytes int                  // total size of the leaves in pending
	waiting      map[chunk.ID][]int64 // pending spans, by missing chunk
	accepted     int64                // stored size of accepted and adopted frames
	listed       int64                // value of accepted at the last checkpoint
	plain        int64                // uncompressed size of accepted frames
	seq          uint64               // number of the next checkpoint
}

// Open starts a session. It adopts what the predecessors left in the store and loads the chunk ids of the base
// versions. The session does no work between method calls.
func Open(ctx context.Context, c Config) (*Session, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}

	s := &Session{
		Config:        c,
		shape:         manifest.Shape{Length: c.Length, Span: int64(c.Params.Span)},
		bases:         idset.New(c.TempDir, 0),
		slots:         semaphore.NewWeighted(maxParallel),
		checkpointing: semaphore.NewWeighted(1),
		done:          make(map[int64]finished),
		unlisted:      make(map[int64]struct{}),
		pending:       make(map[int64]*pending),
		waiting:       make(map[chunk.ID][]int64),
	}

	// NewBuilder validates the length and the parameters.
	if _, err := manifest.NewBuilder(c.Params, c.Length, nil); err != nil {
		return nil, err
	}

	s.lifetime, s.end = context.WithCancel(context.WithoutCancel(ctx))
	if s.repo, err = newUploadStore(s.lifetime, c); err != nil {
		s.end()
		return nil, err
	}
	if err := s.open(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Session) open(ctx context.Context) error {
	if err := s.loadBases(ctx); err != nil {
		return err
	}
	return s.adopt(ctx)
}

// Durable returns the number of stored bytes of this upload that need not be sent again after a restart.
func (s *Session) Durable() int64 {
	s.mu.Lock()
	accepted := s.accepted
	s.mu.Unlock()
	return max(0, accepted-s.repo.w.Undurable()) // accepted is read first, so the result is never too high
}

// Close ends the session without committing. Calls in progress fail with ErrClosed, and data since the last checkpoint
// may be lost. Close returns after all work has stopped.
func (s *Session) Close() error {
	s.end()
	s.slots.Acquire(context.Background(), maxParallel)
	defer s.slots.Release(maxParallel)
	s.mu.Lock()
	closed := s.closed
	s.closed = true
	s.mu.Unlock()
	if closed {
		return nil
	}
	err := s.repo.w.Close()
	if e := s.bases.Close(); err == nil {
		err = e
	}
	return err
}

// acquireSlots takes n slots. It returns a context that also ends with the session, and a function that releases them.
func (s *Session) acquireSlots(ctx context.Context, n int64) (context.Context, func(), error) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(s.lifetime, func() { cancel(ErrClosed) })
	cleanup := func() {
		stop()
		cancel(nil)
	}
	if err := s.slots.Acquire(ctx, n); err != nil {
		cleanup()
		return nil, nil, context.Cause(ctx)
	}
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	if closed || s.lifetime.Err() != nil {
		s.slots.Release(n)
		cleanup()
		return nil, nil, ErrClosed
	}
	return ctx, func() { s.slots.Release(n); cleanup() }, nil
}
