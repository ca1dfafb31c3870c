package deltas

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"loggia/internal/admission"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
	"loggia/transfer/wire"
)

const (
	// maxSilence is how long a response waits for an index before it sends a frame to show that it is alive.
	maxSilence = 10 * time.Second
	// computeTimeout limits the work on one delta. The rest of the response is then sent as frames.
	computeTimeout = 25 * time.Second
	// plainBatch is how many stored bytes without a delta are collected, so that neighbors are read together.
	plainBatch = 2 << 20
)

// Request asks for chunks as deltas where they gain, and as frames otherwise.
type Request struct {
	Pair
	Want  []chunk.ID
	Spans []int64 // for each of Want, a span that contains it
	// Seed, if not zero, is the root of a client's seed. Deltas may then also hold chunks that other requests with this
	// seed wanted.
	Seed chunk.ID

	Holding serve.Holding // where the chunks are
	// View and BaseView hold the complete disks. If one is nil, only cached deltas are sent.
	View, BaseView *repository.View

	Admission admission.Request // for CPU time
	// Buffers, if set, admits each delta for as long as it is in memory.
	Buffers *admission.Limiter
	// SendFrames sends chunks in the ordinary way.
	SendFrames func(ids []chunk.ID) error
}

// Send writes every wanted chunk, as a delta to w or through SendFrames, and returns the bytes of the deltas.
// Its errors are those of w, SendFrames and ctx: whatever else fails, frames are sent.
func (e *Engine) Send(ctx context.Context, r Request, w serve.FrameWriter) (sent int64, err error) {
	if r.Disk.Domain != r.Base.Domain || len(r.Spans) != len(r.Want) {
		return 0, r.SendFrames(r.Want)
	}
	groups, plain, err := groupByFrame(r)
	if err != nil {
		return 0, r.SendFrames(r.Want)
	}
	if groups, err = e.align(ctx, r, groups); err != nil {
		return 0, err
	}

	s := &sending{Request: r, engine: e, out: w, computes: r.View != nil && r.BaseView != nil, lastWrite: time.Now()}
	plainBytes := 0
	for _, g := range groups {
		n, err := s.sendDelta(ctx, g)
		sent += int64(n)
		if err != nil {
			return sent, err
		}
		if n == 0 {
			plain = append(plain, g.wanted...)
			plainBytes = plainBytes + g.stored
		}

		if len(plain) > 0 && (s.computes && plainBytes >= plainBatch || time.Since(s.lastWrite) >= maxSilence) {
			if err := r.SendFrames(plain); err != nil {
				return sent, err
			}
			plain = nil
			plainBytes = 0
			s.lastWrite = time.Now()
		}
	}

	if len(plain) == 0 {
		return sent, nil
	}
	return sent, r.SendFrames(plain)
}

// group is the chunks of one delta, all from one stored frame. Targets with the same base want the same groups, so they
// share the cached deltas.
type group struct {
	frame  digest.Digest
	refs   []chunk.Ref // in the frame's order
	wanted []chunk.ID  // those of refs that the request asks for
	span   int64
	plain  int
	stored int // their share of the frame
}

// groupByFrame returns the groups in the order of the request, and the chunks that are not there.
func groupByFrame(r Request) (groups []group, absent []chunk.ID, err error) {
	type part struct {
		position       int // in Want
		offset, length uint32
	}
	type frame struct {
		id            digest.Digest
		stored, plain uint32
		parts         []part
	}

	byID := map[digest.Digest]*frame{}
	frameOf := make([]*frame, len(r.Want))
	err = r.Holding.LookupAll(r.Want, func(i int, loc index.Location) error {
		if byID[loc.FrameID] == nil {
			byID[loc.FrameID] = &frame{id: loc.FrameID, stored: loc.FrameStored, plain: loc.FramePlain}
		}
		frameOf[i] = byID[loc.FrameID]
		frameOf[i].parts = append(frameOf[i].parts, part{i, loc.PlainOffset, loc.Length})
		return nil
	})

	for i, f := range frameOf {
		if f == nil {
			absent = append(absent, r.Want[i])
			continue
		}
		if f.parts == nil {
			continue
		}

		slices.SortFunc(f.parts, func(a, b part) int { return cmp.Compare(a.offset, b.offset) })
		g := group{frame: f.id, span: r.Spans[i]}
		for _, p := range f.parts {
			g.refs = append(g.refs, chunk.Ref{ID: r.Want[p.position], Length: p.length})
			g.plain = g.plain + int(p.length)
			g.wanted = append(g.wanted, r.Want[p.position])
		}
		g.stored = int(int64(f.stored) * int64(g.plain) / int64(max(f.plain, 1)))
		groups = append(groups, g)
		f.parts = nil
	}
	return groups, absent, err
}

// sending is one response.
type sending struct {
	Request
	engine    *Engine
	out       serve.FrameWriter
	computes  bool
	lastWrite time.Time

	base, disk delta.Disk
	windows    []delta.Window // nil until the manifests are opened
}

func (s *sending) openManifests(ctx context.Context) (err error) {
	if s.windows != nil {
		return nil
	}
	s.base.Nodes, s.disk.Nodes = s.BaseView, s.View
	if s.base.Root, err = manifest.Open(ctx, s.BaseView, s.Base.Root); err != nil {
		return err
	}
	if s.disk.Root, err = manifest.Open(ctx, s.View, s.Disk.Root); err != nil {
		return err
	}
	// Finding the windows walks both trees, which is too much for every request of a large disk.
	key := s.key('w', nil)
	indexes := &s.engine.use().indexes
	s.windows = indexes.windowsOf(key)
	if s.windows != nil {
		return nil
	}
	windows, err := delta.Windows(ctx, s.base, s.disk)
	if err == nil {
		s.windows = windows
		indexes.setWindows(key, windows)
	}
	return err
}

// sendDelta returns the size of the delta that it sent, or 0 if the group must be sent as a frame.
func (s *sending) sendDelta(ctx context.Context, g group) (int, error) {
	e, key := s.engine, s.deltaKey(g.refs)
	if g.plain > delta.MaxPlain || len(g.refs) > wire.MaxRefs {
		return 0, nil
	}
	if !e.cache.has(key) && !s.prepare(ctx, g) {
		return 0, ctx.Err()
	}
	if s.Buffers != nil {
		slot, err := s.Buffers.Acquire(ctx, s.Admission)
		if err != nil {
			return 0, err
		}
		defer slot.Release()
	}
	encoded, err := s.load(ctx, key, g)
	if err != nil || len(encoded) == 0 {
		s.failed(ctx, err)
		return 0, ctx.Err()
	}
	if err := s.out.Frame(g.refs, encoded); err != nil {
		return 0, err
	}
	s.lastWrite = time.Now()
	e.savedSending.Add(int64(max(g.stored-len(encoded), 0)))
	return len(encoded), nil
}

// prepare works on the index of a group, without holding a buffer, and reports whether it is complete.
func (s *sending) prepare(ctx context.Context, g group) bool {
	if !s.computes {
		return false
	}
	limited, cancel := context.WithTimeout(ctx, computeTimeout)
	defer cancel()
	ready, err := s.buildIndex(limited, g.span, s.deadline())
	s.failed(ctx, err)
	return ready
}

// deadline is when to stop waiting for an index.
func (s *sending) deadline() time.Time {
	return time.Now().Add(max(time.Second, maxSilence-time.Since(s.lastWrite)))
}

// failed stops the computing of deltas for the rest of the response, if err is not nil or temporary.
func (s *sending) failed(ctx context.Context, err error) {
	if err == nil || errors.Is(err, errNoRoom) || ctx.Err() != nil {
		return
	}
	s.computes = false
	s.engine.failures.Add(1)
	s.engine.o.Log.Info("could not compute a delta; sending frames instead", "disk", s.Disk.ID, "base", s.Base.ID, "error", err)
}

// load returns a group's delta from the cache, or computes it. It is empty if a frame is about as small.
func (s *sending) load(ctx context.Context, key digest.Digest, g group) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, computeTimeout)
	defer cancel()

	e := s.engine
	unlock, err := e.locks.lock(ctx, key)
	if err != nil {
		return nil, err
	}
	defer unlock()

	if encoded, ok := e.cache.get(key); ok || !s.computes {
		if len(encoded) > 0 {
			e.reused.Add(1)
		}
		return encoded, nil
	}

	if err := s.openManifests(ctx); err != nil {
		return nil, err
	}
	slot, err := e.cpu.Acquire(ctx, s.Admission)
	if err != nil {
		return nil, err
	}
	defer slot.Release()

	index, err := s.loadIndex(g.span)
	if index == nil {
		return nil, err
	}
	encoded, err := s.compute(ctx, index, g)
	if err == nil {
		e.cache.put(key, encoded)
	}
	return encoded, err
}

// compute encodes a group. The caller must hold a worker's slot.
func (s *sending) compute(ctx context.Context, index *delta.Index, g group) (_ []byte, err error) {
	e := s.engine
	encoders := e.use().encoders
	enc := <-encoders // there is one for each slot
	defer func() { encoders <- enc }()
	enc.plain = slices.Grow(enc.plain[:0], g.plain)[:g.plain]
	// The new frame is needed only once, so it bypasses the cache of frames.
	if err := (repository.ChunkReader{View: s.View}).ReadChunks(ctx, g.refs, enc.plain); err != nil {
		return nil, err
	}
	if enc.encoded, err = enc.Encode(ctx, enc.encoded[:0], index, chunkReader{e, s.BaseView}, g.refs, enc.plain); err != nil {
		return nil, err
	}
	e.computed.Add(1)
	e.computedBytes.Add(int64(g.plain))
	if len(enc.encoded) > g.stored-g.stored/32 {
		return nil, nil
	}
	return slices.Clone(enc.encoded), nil
}
