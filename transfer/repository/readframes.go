package repository

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore/limit"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
)

const (
	// ReadGap is the largest gap between frames that is read through to save a request. On a local store with 650
	// requests/s and 900 MB/s, a request costs as much as about 1 MiB. Over a network, it costs about 256 KiB.
	ReadGap = 256 << 10
	// maxReadBuffer is the maximum size of one read buffer. A request can fill several buffers in sequence. With many
	// concurrent readers, buffers shrink to as little as one frame, because a response to a slow client holds its
	// buffers for a long time and must not starve the others.
	maxReadBuffer = 4 << 20
	// readShare limits one reader to 1/readShare of the pool's free memory.
	readShare = 4
	// readAhead is how many buffers one reader fills or uses at once.
	readAhead = 4
	// maxFarRead limits the memory of one reader of a high-latency store. Such a reader uses more than readAhead
	// buffers if memory is free.
	maxFarRead = 16 << 20
)

// ReadFrames reads the frames at locs with few requests. It reads each frame once, in storage order, and adjacent
// frames in one request. Calls of fn do not overlap. stored is valid until fn returns, and has been verified against
// its id unless o.Unchecked exempts it.
//
// ReadFrames acquires all its memory from the pool before the first request: o.Room plus up to readAhead buffers of at
// most 4 MiB. The buffers use at most 25% of the pool's free memory, but always fit the longest frame. To avoid a
// deadlock when fn waits for memory, give readers and writers separate pools. For a high-latency store, it first tries
// to get more buffers, of up to 16 MiB in total, with Pool.TryExtraFor.
//
// It returns fn's error, ErrDamaged, ErrMissing or a store error.
func (r *Repository) ReadFrames(ctx context.Context, locs []index.Location, o ReadOptions, fn UseFrame) error {
	if len(locs) == 0 {
		return nil
	}
	var plan readPlan
	var mem *buffer.Buffer
	if link := r.ReadPath(); link.Distant() && link.Requests(readAhead) > readAhead {
		plan = planRead(locs, maxFarRead, link.Requests(readAhead))
		mem = r.Pool.TryExtraFor(ctx, plan.bytes()+o.Room)
	}
	if mem == nil {
		plan = planRead(locs, (r.Pool.Budget()-r.Pool.Lent())/readShare, readAhead)
		var err error
		if mem, err = r.Pool.Get(ctx, plan.bytes()+o.Room); err != nil {
			return fmt.Errorf("allocate memory to read frames: %w", err)
		}
	}
	return r.readGroups(ctx, plan, mem, func(group frameGroup, buf, room []byte) error {
		frames := make([][]byte, len(group))
		for i, loc := range group {
			at := loc.FrameOffset - group[0].FrameOffset
			frames[i] = buf[at : at+int64(loc.FrameStored) : at+int64(loc.FrameStored)]
		}
		return r.useVerified(group, frames, o.Unchecked, func(loc index.Location, stored []byte) error { return fn(loc, stored, room) })
	})
}

// useVerified verifies frames against their ids and passes them to fn in order. It stops with an error at the first
// corrupt frame. All frames are hashed in one batch, except those that unchecked exempts. unchecked may be nil.
func (r *Repository) useVerified(locs []index.Location, frames [][]byte, unchecked func(index.Location) bool,
	fn func(loc index.Location, stored []byte) error) error {
	var hasher chunk.Hasher
	checked := make([]bool, len(locs))
	for i, loc := range locs {
		checked[i] = unchecked == nil || !unchecked(loc)
		if checked[i] {
			hasher.Add(frames[i])
		}
	}

	ids := hasher.IDs()
	for i, loc := range locs {
		if checked[i] {
			if err := r.checkFrameID(loc, ids[0]); err != nil {
				return err
			}
			ids = ids[1:]
		}
		if err := fn(loc, frames[i]); err != nil {
			return err
		}
	}
	return nil
}

// ReadPath returns the measurements of the store's reads, or nil if there are none.
func (r *Repository) ReadPath() *inflight.Path {
	reads, _ := limit.Paths(r.Store)
	return reads
}

// readPlan divides the frames of one call of ReadFrames among its buffers.
type readPlan struct {
	groups              []frameGroup
	buffers, bufferSize int
}

func (p readPlan) bytes() int { return p.buffers * p.bufferSize }

// planRead uses at most the given memory and number of buffers, but always fits the longest frame.
func planRead(locs []index.Location, memory int64, buffers int) readPlan {
	p := readPlan{groups: coalesce(locs, min(maxReadBuffer, memory)), bufferSize: 1}
	for _, s := range p.groups {
		p.bufferSize = max(p.bufferSize, s.length())
	}
	p.buffers = max(1, min(buffers, len(p.groups), int(memory)/p.bufferSize))
	return p
}

// ReadOptions configures ReadFrames. The zero value verifies every frame and provides no scratch space.
type ReadOptions struct {
	Room int // bytes of scratch space for the callback; every call gets the same memory
	// Unchecked, if not nil, reports whether to skip verifying a frame. The consumer must then verify the bytes that it
	// uses.
	Unchecked func(index.Location) bool
}

// UseFrame receives a frame that was read. room is scratch space of ReadOptions.Room bytes, or nil.
type UseFrame func(loc index.Location, stored, room []byte) error

// fetched is a group that is being read. ready is closed once buf is filled.
type fetched struct {
	frames frameGroup
	buf    []byte
	ready  chan struct{}
}

// readGroups passes each group and its bytes to use in order, while it reads ahead into the plan's buffers in mem. room is
// the rest of mem. It releases mem.
func (r *Repository) readGroups(ctx context.Context, plan readPlan, mem *buffer.Buffer,
	use func(group frameGroup, buf, room []byte) error) error {
	n := plan.buffers
	bufferSize := plan.bufferSize
	defer mem.Release() // after all readers have stopped
	free := make(chan []byte, n)
	for i := range n {
		free <- mem.Bytes()[i*bufferSize : (i+1)*bufferSize]
	}

	g, ctx := errgroup.WithContext(ctx)
	queue := make(chan fetched, n)
	g.Go(func() error {
		defer close(queue)
		for _, run := range runs(plan.groups) {
			one := &rangeReader{r: r, next: make(chan fetched, n), end: run[len(run)-1].end()}
			g.Go(func() error { return one.read(ctx) })
			err := assignBuffers(ctx, run, free, one.next, queue)
			close(one.next)
			if err != nil {
				return err
			}
		}
		return nil
	})

	g.Go(func() error {
		for f := range queue {
			select {
			case <-f.ready:
			case <-ctx.Done():
				return ctx.Err()
			}
			if err := use(f.frames, f.buf, mem.Bytes()[n*bufferSize:]); err != nil {
				return err
			}
			free <- f.buf
		}
		return nil
	})

	return g.Wait()
}

// assignBuffers waits for a free buffer for each group of a run, and sends the group to both the reader and the consumer.
// Both channels have capacity for all buffers, so the sends do not block.
func assignBuffers(ctx context.Context, run []frameGroup, free <-chan []byte, read, use chan<- fetched) error {
	for _, s := range run {
		f := fetched{frames: s, ready: make(chan struct{})}
		select {
		case f.buf = <-free:
		case <-ctx.Done():
			return ctx.Err()
		}
		read <- f
		use <- f
	}
	return nil
}

// frameGroup is a sorted list of frames of one pack that are read into one buffer.
type frameGroup []index.Location

func (s frameGroup) length() int { return int(s.end() - s[0].FrameOffset) }

// end returns the pack offset after the group's last frame.
func (s frameGroup) end() int64 {
	last := s[len(s)-1]
	return last.FrameOffset + int64(last.FrameStored)
}

// coalesce sorts locations by pack and offset, drops duplicate frames and joins nearby ones into groups of up to limit
// bytes.
func coalesce(locs []index.Location, limit int64) []frameGroup {
	locs = slices.Clone(locs)
	slices.SortFunc(locs, func(a, b index.Location) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Epoch, b.Epoch),
			bytes.Compare(a.Pack[:], b.Pack[:]), cmp.Compare(a.FrameOffset, b.FrameOffset))
	})
	var groups []frameGroup
	for _, loc := range locs {
		if n := len(groups); n > 0 {
			s := groups[n-1]
			last := s[len(s)-1]
			if samePack(last, loc) && last.FrameOffset == loc.FrameOffset {
				continue
			}
			end := last.FrameOffset + int64(last.FrameStored)
			if samePack(last, loc) && loc.FrameOffset >= end && loc.FrameOffset-end <= ReadGap &&
				loc.FrameOffset+int64(loc.FrameStored)-s[0].FrameOffset <= limit {
				groups[n-1] = append(s, loc)
				continue
			}
		}
		groups = append(groups, frameGroup{loc})
	}
	return groups
}

func samePack(a, b index.Location) bool {
	return a.Kind == b.Kind && a.Epoch == b.Epoch && a.Pack == b.Pack
}

// LoadFrames is like ReadFrames, but allocates each frame separately and outside the pool, so that fn can keep it in a
// cache. Every frame is verified. Calls of fn may overlap.
func (r *Repository) LoadFrames(ctx context.Context, locs []index.Location, fn func(index.Location, []byte)) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(r.ReadPath().Requests(readAhead))
	for _, neighbors := range coalesce(locs, maxReadBuffer) {
		g.Go(func() error { return r.loadGroup(ctx, neighbors, fn) })
	}
	return g.Wait()
}

// maxLoadBatchTime is how long loadGroup collects frames to hash them together. Other readers may be waiting for one of
// them, so the frames of a slower store are passed on as they arrive.
const maxLoadBatchTime = 5 * time.Millisecond

// loadGroup reads a group with one request. After a failed read, it still passes on the frames before it.
func (r *Repository) loadGroup(ctx context.Context, group frameGroup, fn func(index.Location, []byte)) error {
	request := &rangeReader{r: r, end: group.end()}
	defer request.stop()
	for len(group) > 0 {
		var frames [][]byte
		var readErr error
		for began := time.Now(); len(frames) < len(group); {
			loc := group[len(frames)]
			stored := make([]byte, loc.FrameStored)
			if readErr = request.fill(ctx, fetched{frames: frameGroup{loc}, buf: stored}); readErr != nil {
				break
			}
			frames = append(frames, stored)
			if time.Since(began) >= maxLoadBatchTime {
				break
			}
		}

		err := r.useVerified(group[:len(frames)], frames, nil, func(loc index.Location, stored []byte) error {
			fn(loc, stored)
			return nil
		})
		if err := cmp.Or(err, readErr); err != nil {
			return err
		}
		group = group[len(frames):]
	}
	return nil
}
