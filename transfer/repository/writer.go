package repository

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"loggia/blobstore/limit"
	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/idmap"
	"loggia/transfer/index"
	"loggia/transfer/internal/localindex"
	"loggia/transfer/pack"
)

const (
	// dataBuffer and nodeBuffer are the maximum sizes of a data pack and a node pack. directoryRoom bytes of each are
	// reserved for the directory, which is enough for 5,000 chunks. A pack with more chunks is closed earlier.
	dataBuffer    = 8 << 20
	nodeBuffer    = 5 << 20 // holds a frame of frame.MaxPlain
	directoryRoom = 256 << 10
	// A Writer may use buffers of smallBuffer bytes from its pool's reserve, until it has smallWrite bytes of frames.
	smallBuffer = 1 << 20
	smallWrite  = 2 << 20

	// defaultInFlight is the default number of concurrent uploads. A Writer waits for memory to run this many. It runs
	// more only while they raise the throughput and memory is free.
	defaultInFlight = 3
	// spillChunks is how many chunks of durable packs are indexed in memory (about 10 MB) before
	// they move to a local segment file.
	spillChunks = 1 << 16
	// idlePack is how long a pack that gets no new frames may keep its buffer while the pool is nearly exhausted.
	idlePack = 2 * time.Second
)

// ErrClosed is returned by a Writer that was closed.
var ErrClosed = errors.New("repository writer is closed")

// WriterOptions configures a Writer.
type WriterOptions struct {
	// Epoch is the lease epoch that is part of all the Writer's keys. It must never be reused, even after a Writer
	// fails.
	Epoch uint64
	// View is the live index, which lookups also search. It may be nil. The caller must keep it open until the Writer
	// is closed, and then close it.
	View *View
	// Pool provides the pack buffers. If frames come from ReadFrames or another holder of pool memory, it must be a
	// different pool than theirs, or the two can deadlock.
	Pool     *buffer.Pool
	InFlight int              // concurrent uploads; by default as many as raise the throughput
	Encoder  frame.Compressor // compresses nodes from PutNode; nil stores them uncompressed
	// AdoptUnverified makes Adopt accept a pack without reading its frames. It is for a Writer that commits nothing,
	// and reads the intact frames of damaged packs.
	AdoptUnverified bool
	// Yield uploads a pack that fills slowly before it is full, if others wait for the pool.
	Yield bool
	// PreferSpare leaves half of the pool to others for as long as there is spare memory.
	PreferSpare bool
	// UseCacheReserve lets its segments take most of IndexOptions.Reserve. It is for garbage collection, which frees
	// space, and may have to free it on the very disk of the cache.
	UseCacheReserve bool
}

// Writer fills and uploads packs under one lease. It is safe for concurrent use. A store error is final, and every
// later call returns it. Data that was not durable is then lost, and a later Writer can adopt the durable packs.
//
// Objects are written in this order: packs, the segments that list them, the version record.
type Writer struct {
	repo    *Repository
	opts    WriterOptions
	ctx     context.Context // for uploads; canceled by the first error or Close
	cancel  context.CancelCauseFunc
	slots   chan struct{}  // semaphore that limits the open packs, except extra ones
	link    *inflight.Path // measurements of the store's uploads; may be nil
	dropped chan struct{}  // signals that an open pack is gone
	opening chan struct{}  // held while a pack is opened
	work    sync.WaitGroup
	cache   *NodeCache
	nodes   *nodeFramer
	dir     string // directory for local segment files

	indexing *semaphore.Weighted // held while segments are written; acquire before mu

	mu              sync.RWMutex
	filling         map[stream]*openPack
	separateStreams bool                   // set once a data pack has been sent; each stream then fills its own pack
	open            map[*openPack]struct{} // being filled or uploaded
	pending         idmap.Map[frameRef]    // chunks of open packs
	recent          *index.Memory          // durable packs that no segment lists
	local           []SegmentRef           // segments that are not uploaded yet, oldest first
	uploaded        []SegmentRef           // oldest first
	listed          *localindex.List       // local and uploaded, newest first; replaced only under indexing
	rewritten       []*localindex.List     // results of Tidy and Rewrite, which must not be pruned before their commit
	closed          bool

	stats struct{ frames, plain, stored, clashes, packs, objects, bytes atomic.Int64 }
}

type frameRef struct {
	pack  *openPack
	frame int
}

// Stats counts the frames that a Writer has accepted and the objects that it has written.
type Stats struct {
	Frames, PlainBytes, StoredBytes int64 // totals of accepted frames
	Clashes                         int64 // packs closed early because they held the same frame with different chunk boundaries
	Packs                           int64 // durable
	Objects, ObjectBytes            int64 // durable, of all kinds
}

// NewWriter starts a Writer, which the caller must close. Canceling ctx aborts its uploads.
func (r *Repository) NewWriter(ctx context.Context, o WriterOptions) (*Writer, error) {
	if o.Pool == nil {
		return nil, errors.New("repository writer needs a pool")
	}

	var link *inflight.Path
	if o.InFlight <= 0 {
		o.InFlight = defaultInFlight
		_, link = limit.Paths(r.Store)
	}

	w := &Writer{
		repo:     r,
		opts:     o,
		slots:    make(chan struct{}, o.InFlight+dataStreams),
		opening:  make(chan struct{}, 1),
		link:     link,
		dropped:  make(chan struct{}, 1),
		cache:    r.cache(),
		filling:  make(map[stream]*openPack),
		open:     make(map[*openPack]struct{}),
		recent:   index.NewMemory(),
		indexing: semaphore.NewWeighted(1),
	}
	var err error
	if w.dir, err = r.writerDir(); err != nil {
		return nil, err
	}

	w.listed = r.list(nil)
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.nodes = newNodeFramer(w)
	w.work.Go(w.releaseIdle)
	return w, nil
}

// Epoch returns the lease epoch in the Writer's keys.
func (w *Writer) Epoch() uint64 { return w.opts.Epoch }

// Add adds a frame whose chunks the caller has verified. stored is the whole frame, id its SHA-256 and plain its
// uncompressed length. Frames in the same or adjacent lanes are stored together, so use such lanes for frames that are
// likely to be read together (see Lane).
//
// Add may block on memory and uploads, and does not retain stored. The chunks are readable when it returns, and durable
// after Flush. It returns pack.ErrLimit for an oversized frame and pack.ErrCorrupt for an inconsistent one. Neither
// stops the Writer. An encrypted repository encrypts a data frame that is not encrypted yet, and ignores id.
func (w *Writer) Add(ctx context.Context, kind pack.Kind, lane uint64,
	stored []byte, id digest.Digest, plain uint32, refs []chunk.Ref) error {
	if w.repo.Encryption != nil && kind == pack.Data && !frame.IsSealed(stored) {
		return w.sealAndAdd(ctx, lane, stored, plain, refs)
	}
	for {
		ok, err := w.tryAdd(kind, lane, stored, id, plain, refs)
		if ok || err != nil {
			return err
		}
		if err := w.openPack(ctx, streamOf(kind, lane), len(stored)); err != nil {
			return err
		}
	}
}

// tryAdd adds the frame to the pack being filled and reports whether it did. If that pack is full, it starts the
// upload.
func (w *Writer) tryAdd(kind pack.Kind, lane uint64, stored []byte, id digest.Digest, plain uint32, refs []chunk.Ref) (bool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.failed(); err != nil {
		return false, err
	}

	p := w.fillingPack(streamOf(kind, lane))
	if p == nil {
		return false, nil
	}
	if p.builder.Clashes(id, refs) {
		w.stats.clashes.Add(1)
		w.send(p)
		return false, nil
	}
	if !p.builder.Fits(len(stored), len(refs)) {
		switch {
		case len(p.frames) > 0:
			w.send(p)
		case p.small: // it was opened for a smaller frame
			delete(w.filling, p.stream)
			w.drop(p)
		default:
			return false, fmt.Errorf("%w: frame of %d bytes and %d chunks", pack.ErrLimit, len(stored), len(refs))
		}
		return false, nil
	}

	at := p.builder.Len()
	if err := p.builder.Add(lane, stored, id, plain, refs); err != nil {
		return false, err
	}
	if p.builder.Len() == at {
		return true, nil // the pack holds it already
	}

	p.frames = append(p.frames, p.builder.Last())
	p.last = time.Now()
	for _, ref := range refs {
		w.pending.Set(ref.ID, frameRef{p, len(p.frames) - 1})
	}

	w.stats.frames.Add(1)
	w.stats.plain.Add(int64(plain))
	w.stats.stored.Add(int64(len(stored)))
	return true, nil
}

// Err returns the error that stopped the Writer, if any. A stopped Writer has lost the chunks that were not durable.
func (w *Writer) Err() error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.failed()
}

// failed returns the error that stopped the Writer, if any. The caller must hold w.mu.
func (w *Writer) failed() error {
	if w.closed {
		return ErrClosed
	}
	return context.Cause(w.ctx)
}

func (w *Writer) put(key string, object []byte) error {
	w.repo.requests.Add(1)
	if err := w.repo.Store.Put(w.ctx, key, object); err != nil {
		return err
	}
	w.stats.objects.Add(1)
	w.stats.bytes.Add(int64(len(object)))
	return nil
}

// Flush makes everything that was added before the call durable. It does not write an index segment for that data.
func (w *Writer) Flush(ctx context.Context) error {
	sent, err := w.sendAll(ctx)
	if err != nil {
		return err
	}
	return w.await(ctx, sent)
}

// sendAll starts uploading everything added before the call, and returns all packs that are being uploaded.
func (w *Writer) sendAll(ctx context.Context) ([]*openPack, error) {
	if err := w.nodes.flush(ctx); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.failed(); err != nil {
		return nil, err
	}
	w.sendFilling()
	return slices.Collect(maps.Keys(w.open)), nil
}

// Undurable returns the stored size of the data frames in open packs.
func (w *Writer) Undurable() int64 {
	w.mu.RLock()
	defer w.mu.RUnlock()
	var n int64
	for p := range w.open {
		if p.kind != pack.Data {
			continue
		}
		for i := range p.frames {
			n += int64(p.frames[i].Stored)
		}
	}
	return n
}

// minEarlyPack is the minimum size of a pack that Hasten uploads.
const minEarlyPack = dataBuffer / 4

// Hasten starts uploading the packs that are full enough, and does not wait. Call it when little data remains, so that
// the final Flush has less to wait for.
func (w *Writer) Hasten() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed() != nil {
		return
	}
	for _, p := range w.filling {
		if p.builder.Len() >= minEarlyPack {
			w.send(p)
		}
	}
}

func (w *Writer) Stats() Stats {
	s := &w.stats
	return Stats{
		Frames:      s.frames.Load(),
		PlainBytes:  s.plain.Load(),
		StoredBytes: s.stored.Load(),
		Clashes:     s.clashes.Load(),
		Packs:       s.packs.Load(),
		Objects:     s.objects.Load(),
		ObjectBytes: s.bytes.Load(),
	}
}

// Close aborts uploads, waits for them to stop and frees memory and temporary files. Data that was not flushed is lost.
// Uploaded segments stay in the cache directory.
func (w *Writer) Close() error {
	w.cancel(ErrClosed)
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.work.Wait()
	if err := w.indexing.Acquire(context.Background(), 1); err != nil {
		return err // cannot happen: the context never ends
	}
	defer w.indexing.Release(1)
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range w.open {
		w.drop(p)
	}
	clear(w.filling)
	for _, list := range w.rewritten {
		list.Close()
	}
	w.listed.Close()
	w.local = nil
	w.uploaded = nil
	w.repo.dropWriterDir(w.dir)
	return nil
}
