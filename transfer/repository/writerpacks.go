package repository

import (
	"context"
	"fmt"
	"time"

	"loggia/transfer/buffer"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// openPack is a pack that is not durable yet. The Writer's mu guards its fields and its buffer. The contents do not
// change once the upload has started.
type openPack struct {
	stream
	extra   bool // the pack was opened beyond Writer.slots and holds no slot
	buf     *buffer.Buffer
	builder *pack.Builder
	frames  []pack.Frame
	opened  time.Time
	last    time.Time     // time of the last Add
	done    chan struct{} // closed when it is durable or has failed

	// These fields are set when the upload starts.
	as     index.Pack
	dir    *pack.Directory
	object []byte // points into buf
	listed bool   // a local segment lists it already
	small  bool   // its buffer is from the pool's reserve
}

// openPack opens a pack for a frame of the stream unless one is being filled. It may wait for a slot and for memory.
func (w *Writer) openPack(ctx context.Context, s stream, frameSize int) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(w.ctx, func() { cancel(context.Cause(w.ctx)) })()

	select {
	case w.opening <- struct{}{}:
		defer func() { <-w.opening }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	w.mu.Lock()
	filling := w.fillingPack(s) != nil
	w.mu.Unlock()
	if filling {
		return nil
	}

	size := dataBuffer
	if s.kind == pack.Nodes {
		size = nodeBuffer
	}
	buf, extra, err := w.reserve(ctx, s.kind, size, frameSize)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return fmt.Errorf("allocate memory for a pack: %w", err)
	}

	p := &openPack{
		stream:  s,
		extra:   extra,
		small:   len(buf.Bytes()) == smallBuffer,
		buf:     buf,
		builder: pack.New(buf.Bytes(), s.kind, len(buf.Bytes())-directoryRoom),
		opened:  time.Now(),
		last:    time.Now(),
		done:    make(chan struct{}),
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.failed(); err != nil {
		w.release(p)
		return err
	}
	w.filling[s] = p
	w.open[p] = struct{}{}
	return nil
}

// reserve returns the buffer for a new pack, and takes one of w.slots for it. If all slots are taken but hasRoom allows
// another pack, it tries to open an extra pack, which holds no slot. It never waits for the pool to supply the memory
// of an extra pack.
func (w *Writer) reserve(ctx context.Context, kind pack.Kind, size, frameSize int) (buf *buffer.Buffer, extra bool, err error) {
	for {
		room := w.hasRoom(kind)
		if room && len(w.slots) < cap(w.slots) {
			w.slots <- struct{}{} // does not block, because only the holder of w.opening takes slots
			if buf, err = w.allocate(ctx, size, frameSize); err != nil {
				<-w.slots
			}
			return buf, false, err
		}
		if room {
			buf = w.opts.Pool.TryExtra(size)
			if buf != nil {
				return buf, true, nil
			}
		}
		select {
		case <-w.dropped:
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
}

// hasRoom reports whether the store's measured upload speed allows another open pack. A commit must wait for all open
// packs, so a slow store gets fewer data packs than there are slots.
func (w *Writer) hasRoom(kind pack.Kind) bool {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if len(w.open) >= cap(w.slots) {
		return w.link.Admits(cap(w.slots), len(w.open))
	}
	if kind != pack.Data {
		return true
	}

	data := 0
	for p := range w.open {
		if p.kind == pack.Data {
			data++
		}
	}
	return data < max(dataStreams, w.link.Requests(cap(w.slots)))
}

// release frees what reserve has returned for a pack.
func (w *Writer) release(p *openPack) {
	p.buf.Release()
	if !p.extra {
		<-w.slots
	}
	select {
	case w.dropped <- struct{}{}:
	default:
	}
}

// allocate returns a buffer for a pack. Before blocking, it uploads all partly filled packs, so that the Writer does
// not hold memory that others are waiting for. A Writer that has written little may get a small buffer.
func (w *Writer) allocate(ctx context.Context, size, frameSize int) (*buffer.Buffer, error) {
	if w.opts.PreferSpare {
		if buf := w.opts.Pool.TryExtra(size); buf != nil {
			return buf, nil
		}
	}
	if buf := w.opts.Pool.Try(size); buf != nil {
		return buf, nil
	}
	if w.link.Distant() && w.link.Requests(cap(w.slots)) > cap(w.slots) { // other Writers may hold the pool's memory for a long time
		if buf := w.opts.Pool.TryExtra(size); buf != nil {
			return buf, nil
		}
	}
	w.mu.Lock()
	if w.failed() == nil {
		w.sendFilling()
	}
	w.mu.Unlock()
	if w.stats.stored.Load() < smallWrite && frameSize <= smallBuffer-directoryRoom {
		return w.allocateOrReserve(ctx, size)
	}
	return w.opts.Pool.Get(ctx, size)
}

// allocateOrReserve returns a buffer from the pool or from its reserve. A Writer has only one data pack in the reserve at
// a time, because a large write also begins with little data, and would otherwise take all of it.
func (w *Writer) allocateOrReserve(ctx context.Context, size int) (*buffer.Buffer, error) {
	if earlier := w.smallDataPack(); earlier != nil && size == dataBuffer {
		untilWritten, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			select {
			case <-earlier.done:
				cancel()
			case <-untilWritten.Done():
			}
		}()
		if buf, err := w.opts.Pool.Get(untilWritten, size); err == nil || untilWritten.Err() == nil {
			return buf, err
		}
	}
	return w.opts.Pool.GetOrReserve(ctx, size, smallBuffer)
}

// smallDataPack returns the open data pack whose buffer is from the pool's reserve, or nil.
func (w *Writer) smallDataPack() *openPack {
	w.mu.RLock()
	defer w.mu.RUnlock()
	for p := range w.open {
		if p.stream.kind == pack.Data && p.small {
			return p
		}
	}
	return nil
}

// send removes a non-empty pack from w.filling and starts its upload. The caller must hold w.mu.
func (w *Writer) send(p *openPack) {
	delete(w.filling, p.stream)
	w.separateStreams = w.separateStreams || p.kind == pack.Data
	p.arrange()
	id, object, dir, err := p.builder.Finish()
	if err != nil {
		w.cancel(fmt.Errorf("write pack: %w", err))
		w.drop(p)
		return
	}
	p.as = index.Pack{Kind: p.kind, Epoch: w.opts.Epoch, ID: id, Size: int64(len(object))}
	p.dir = dir
	p.object = object
	w.work.Go(func() { w.upload(p) })
}

// upload makes a pack durable and moves its chunks to the index.
func (w *Writer) upload(p *openPack) {
	err := w.put(w.repo.Keys.Pack(p.kind, p.as.Epoch, p.as.ID), p.object)
	if err == nil {
		w.repo.cachePack(p.kind, p.as.ID, p.object)
		w.stats.packs.Add(1)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil:
		w.cancel(fmt.Errorf("write pack: %w", err))
	case !p.listed:
		w.recent.Add(p.as, p.dir)
	}
	w.drop(p)
	if w.recent.Chunks() > spillChunks {
		w.work.Go(w.spillInBackground)
	}
}

// drop releases an open pack's buffer and slot and removes its pending chunks. The caller must hold w.mu.
func (w *Writer) drop(p *openPack) {
	for _, f := range p.frames {
		for _, ref := range f.Chunks {
			if at, _ := w.pending.Get(ref.ID); at.pack == p {
				w.pending.Delete(ref.ID)
			}
		}
	}
	delete(w.open, p)
	w.release(p)
	close(p.done)
}

// sendFilling uploads all packs that are being filled and drops the empty ones. The caller must hold w.mu.
func (w *Writer) sendFilling() {
	for s, p := range w.filling {
		if len(p.frames) > 0 {
			w.send(p)
		} else {
			delete(w.filling, s)
			w.drop(p)
		}
	}
}

// await waits for the uploads of packs to end, and returns the Writer's error if one failed.
func (w *Writer) await(ctx context.Context, sent []*openPack) error {
	for _, p := range sent {
		select {
		case <-p.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed()
}

// releaseIdle uploads idle packs while the pool is nearly exhausted, until the Writer stops. A goroutine that waits for
// memory then depends only on uploads, and not on a client that has stopped sending.
func (w *Writer) releaseIdle() {
	tick := time.NewTicker(idlePack / 2)
	defer tick.Stop()
	for {
		select {
		case <-w.ctx.Done():
			return
		case now := <-tick.C:
			if w.opts.Pool.Budget()-w.opts.Pool.Lent() >= index.DefaultSegment { // the largest allocation fits, so nobody waits
				continue
			}
			yield := w.opts.Yield && w.opts.Pool.Contended()
			w.mu.Lock()
			for _, p := range w.filling {
				due := now.Sub(p.last) >= idlePack || yield && now.Sub(p.opened) >= idlePack
				if len(p.frames) > 0 && due {
					w.send(p)
				}
			}
			w.mu.Unlock()
		}
	}
}
