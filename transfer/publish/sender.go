package publish

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/internal/backoff"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
)

const (
	// A refused batch is sent again after refusalPause, unless the server asks for a longer pause. When a batch has
	// been resent maxRefusals times and is refused again, the attempt fails, so that the caller can try another node.
	refusalPause = 250 * time.Millisecond
	maxRefusals  = 8
)

// sender transmits the workers' batches. Its window limits how many are in flight. It starts with enough batch buffers
// for the initial window, and adds buffers when the window grows and memory is free. It is safe for concurrent use.
type sender struct {
	*run
	group  *errgroup.Group
	window *inflight.Window
	empty  chan *batch // has room for all batches

	extraMu sync.Mutex
	extra   map[*batch]*buffer.Buffer // the added batches and their memory
}

func newSender(r *run, group *errgroup.Group, mem *arena) *sender {
	s := &sender{
		run:    r,
		group:  group,
		window: inflight.NewWindow(r.link, r.opts.InFlight, nil),
		empty:  make(chan *batch, r.opts.batches()+inflight.Max),
		extra:  map[*batch]*buffer.Buffer{},
	}
	for range r.opts.batches() {
		s.empty <- newBatch(mem.take(r.opts.Batch))
	}
	return s
}

// close releases the added batches. All goroutines of the group must have ended.
func (s *sender) close() {
	for _, mem := range s.extra {
		mem.Release()
	}
}

// emptyBatch returns a batch to fill. If all are in use and none can be added, it waits for one to be sent.
func (s *sender) emptyBatch(ctx context.Context) (*batch, error) {
	var b *batch
	if len(s.empty) == 0 {
		b = s.addBatch()
	}
	if b == nil {
		select {
		case b = <-s.empty:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	b.target = s.link.RequestBytes(s.opts.Batch)
	return b, nil
}

func (s *sender) addBatch() *batch {
	s.extraMu.Lock()
	defer s.extraMu.Unlock()
	if s.opts.InFlight+len(s.extra) >= s.window.Size() {
		return nil
	}
	mem := s.opts.Pool.TryExtra(s.opts.Batch)
	if mem == nil {
		return nil
	}
	b := newBatch(mem.Bytes())
	s.extra[b] = mem
	return b
}

// recycle makes a batch that has been sent available to the workers again. If the batch was an added one and the window
// has since shrunk, it releases the batch's memory instead.
func (s *sender) recycle(b *batch) {
	s.extraMu.Lock()
	defer s.extraMu.Unlock()
	if mem := s.extra[b]; mem != nil && s.opts.InFlight+len(s.extra) > s.window.Size() {
		delete(s.extra, b)
		mem.Release()
		return
	}
	b.reset()
	s.empty <- b
}

// submit waits for room in the window, and sends the batch in the background.
func (s *sender) submit(ctx context.Context, b *batch) error {
	if err := s.window.Acquire(ctx); err != nil {
		return err
	}
	s.group.Go(func() error {
		if err := s.deliver(ctx, b); err != nil {
			return fmt.Errorf("send batch: %w", err) // the slot stays taken, so that no other batch follows
		}
		s.meter.add(Progress{SentStored: b.stored})
		s.count(func(res *Result) { res.SentWire += int64(len(b.buf)) })
		s.recycle(b)
		s.window.Release()
		return nil
	})
	return nil
}

// deliver sends a batch for which the caller holds a slot of the window. If the server refuses the batch, deliver
// releases the slot, pauses, and waits for a slot of the now smaller window. The other batches continue meanwhile.
func (s *sender) deliver(ctx context.Context, b *batch) error {
	for refusals := 0; ; refusals++ {
		err := s.sendOnce(ctx, b, refusals == 0 && s.window.Open() > s.opts.InFlight)
		refusal, refused := errors.AsType[inflight.Refusal](err)
		if !refused || refusals == maxRefusals {
			return err
		}

		s.window.Release()
		if err := backoff.Sleep(ctx, max(refusalPause, refusal.After)); err != nil {
			return err
		}
		if err := s.window.Acquire(ctx); err != nil {
			return err
		}
	}
}

func (s *sender) sendOnce(ctx context.Context, b *batch, extra bool) error {
	request := s.link.Begin()
	defer request.End()
	err := s.remote.Send(inflight.WithSlot(ctx, inflight.Slot{Request: request, Extra: extra}), b.worker, b.buf)
	if err == nil {
		request.Add(len(b.buf))
	}
	return err
}
