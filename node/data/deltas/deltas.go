// Package deltas computes, caches and sends the deltas of a node, for other regions and for clients.
package deltas

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/deltapolicy"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/frame"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
)

const (
	// workers is how many deltas or index steps a node computes at once. Each encoder holds about 9 MiB.
	workers = 2
	// minSimilarity is how much of a group the base must have. Below it, a delta saves too little for the CPU time of
	// both sides.
	minSimilarity = 0.05
	// frameCacheBytes is the size of the cache of decompressed frames, for sending and receiving together.
	frameCacheBytes = 12 << 20

	// An idle node gives back its memory and then its disk space after these times.
	memoryIdleTimeout = time.Minute
	cacheIdleTimeout  = 6 * time.Hour
)

type Options struct {
	Mode       string // a mode of deltapolicy
	CacheBytes int64  // of disk space
	TempDir    string
	Log        *slog.Logger
}

// Engine is safe for concurrent use.
type Engine struct {
	o     Options
	cpu   *admission.Limiter
	cache *cache
	locks keyedLocks

	mu                    sync.Mutex
	memory                *memory // nil while idle
	memoryIdle, cacheIdle *time.Timer

	computed, computedBytes, reused, savedSending, savedReceiving, failures atomic.Int64
}

// memory is what an Engine holds only while it is used.
type memory struct {
	frames   *repository.NodeCache
	encoders chan *encoder
	indexes  indexes
}

type encoder struct {
	delta.Encoder
	plain, encoded []byte
}

// New returns an Engine, which must be closed.
func New(o Options) (*Engine, error) {
	if o.Mode == deltapolicy.Never {
		o.CacheBytes = 0
	}
	c, err := newCache(o.TempDir, o.CacheBytes)
	if err != nil {
		return nil, fmt.Errorf("create the delta cache: %w", err)
	}
	e := &Engine{o: o, cache: c, cpu: admission.New(admission.Options{Capacity: workers})}
	e.cacheIdle = time.AfterFunc(cacheIdleTimeout, c.clear)
	e.memoryIdle = time.AfterFunc(memoryIdleTimeout, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.memory = nil
	})
	return e, nil
}

// Close deletes the cache.
func (e *Engine) Close() error {
	e.cacheIdle.Stop()
	e.memoryIdle.Stop()
	return e.cache.close()
}

// Enabled reports whether the node sends and receives deltas. It is false for a nil Engine.
func (e *Engine) Enabled() bool { return e != nil && e.o.Mode != deltapolicy.Never }

// use returns the Engine's memory and postpones its release. Callers do not keep the result.
func (e *Engine) use() *memory {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.memoryIdle.Reset(memoryIdleTimeout)
	e.cacheIdle.Reset(cacheIdleTimeout)
	if e.memory == nil {
		e.memory = &memory{frames: repository.NewNodeCache(frameCacheBytes), encoders: make(chan *encoder, workers)}
		for range workers {
			e.memory.encoders <- &encoder{Encoder: delta.Encoder{MinSimilarity: minSimilarity}}
		}
	}
	return e.memory
}

// chunkReader is a delta.Reader that uses the Engine's cache of frames.
type chunkReader struct {
	engine *Engine
	view   *repository.View
}

func (c chunkReader) ReadChunks(ctx context.Context, refs []chunk.Ref, dst []byte) error {
	return repository.ChunkReader{View: c.view, Frames: c.engine.use().frames}.ReadChunks(ctx, refs, dst)
}

// Pair is a disk and its base. Both are in the same deduplication domain.
type Pair struct{ Disk, Base *gallery.Disk }

// key names something in the cache. It includes the domain, so that a hit reveals nothing about another one.
func (p Pair) key(kind byte, name []byte) digest.Digest {
	b := append(append([]byte{kind}, p.Disk.Root[:]...), p.Base.Root[:]...)
	b = append(binary.AppendUvarint(b, uint64(len(p.Disk.Domain))), p.Disk.Domain...)
	return digest.Of(append(b, name...))
}

func (p Pair) deltaKey(refs []chunk.Ref) digest.Digest {
	ids := make([]byte, 0, len(refs)*digest.Size)
	for _, ref := range refs {
		ids = append(ids, ref.ID[:]...)
	}
	return p.key('d', ids)
}

// Receiving returns the options for replicating a disk into a repository that holds its base, or nil if deltas are off.
// Received deltas are cached, so that the node passes them on to other regions without computing them.
func (e *Engine) Receiving(p Pair, target *repository.View, encoder frame.Compressor) *replicate.DeltaOptions {
	if !e.Enabled() {
		return nil
	}
	var logged sync.Once
	return &replicate.DeltaOptions{
		Always:  e.o.Mode == deltapolicy.Always,
		BaseID:  string(p.Base.ID),
		Base:    chunkReader{e, target},
		Encoder: encoder,
		Decoded: func(refs []chunk.Ref, encoded []byte, saved int) {
			e.use()
			e.savedReceiving.Add(int64(max(saved, 0)))
			e.cache.put(p.deltaKey(refs), encoded)
		},
		Failed: func(err error) {
			e.failures.Add(1)
			logged.Do(func() {
				e.o.Log.Warn("could not decode a delta; requesting frames instead", "disk", p.Disk.ID, "base", p.Base.ID, "error", err)
			})
		},
	}
}

// ReceivingLater returns the options for a replication that chooses its base. choose returns a result of Receiving.
func (e *Engine) ReceivingLater(choose func(context.Context, []replicate.Anchor) *replicate.DeltaOptions) *replicate.DeltaOptions {
	return &replicate.DeltaOptions{Always: e.o.Mode == deltapolicy.Always, Choose: choose}
}

func (e *Engine) Collectors() []prometheus.Collector {
	load := func(n *atomic.Int64) func() float64 { return func() float64 { return float64(n.Load()) } }
	return []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_deltas_computed_total",
			Help: "Deltas that this node computed."}, load(&e.computed)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_delta_computed_bytes_total",
			Help: "Uncompressed bytes of the chunks for which this node computed deltas."}, load(&e.computedBytes)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_deltas_reused_total",
			Help: "Deltas that this node sent from its cache."}, load(&e.reused)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_delta_sent_saved_bytes_total",
			Help: "Bytes saved by sending deltas to regions and clients."}, load(&e.savedSending)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_delta_received_saved_bytes_total",
			Help: "Bytes saved by receiving deltas from other regions."}, load(&e.savedReceiving)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_delta_failures_total",
			Help: "Failures to compute or decode a delta, after which frames were used."}, load(&e.failures)),
	}
}

// keyedLocks lets one request compute something while the others wait for it. The zero value is ready to use.
type keyedLocks struct {
	mu   sync.Mutex
	held map[digest.Digest]chan struct{}
}

func (l *keyedLocks) lock(ctx context.Context, key digest.Digest) (unlock func(), err error) {
	for ctx.Err() == nil {
		l.mu.Lock()
		released, taken := l.held[key]
		if !taken {
			if l.held == nil {
				l.held = map[digest.Digest]chan struct{}{}
			}
			released = make(chan struct{})
			l.held[key] = released
			l.mu.Unlock()
			return func() {
				l.mu.Lock()
				defer l.mu.Unlock()
				delete(l.held, key)
				close(released)
			}, nil
		}
		l.mu.Unlock()
		select {
		case <-released:
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}
