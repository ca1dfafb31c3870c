package intake

import (
	"context"
	"errors"
	"fmt"
	"io"

	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
	"loggia/transfer/wire"
)

// MaxBatch is the maximum size of a batch in bytes.
const MaxBatch = 8 << 20

// Sizes of the buffer in which a batch is read and decompressed. smallBuffer fits a typical 512 KiB frame in both its
// compressed and uncompressed form, or two uncompressed frames. wideBuffer holds enough frames to fill 8 lanes of SHA-256.
// A batch switches to largeBuffer at the first frame that does not fit, so the pool's budget must be at least that large.
const (
	smallBuffer = wire.MinBuffer + 768<<10
	wideBuffer  = 3 << 20
	largeBuffer = wire.MaxRecord + frame.MaxPlain + frame.Slack
)

// Batch ingests one batch. It returns once all its data is verified and queued for the store. Durable reports how much
// has been written. Batches may arrive concurrently, in any order and more than once. source distinguishes concurrent
// senders and may be any value if the sender is unknown.
//
// Errors: ErrFrame, ErrLeaf, ErrBatch, ErrTooMuch, ErrPending, ErrClosed, and errors of package wire, r and the store.
func (s *Session) Batch(ctx context.Context, source int, r io.Reader) error {
	ctx, release, err := s.acquireSlots(ctx, 1)
	if err != nil {
		return err
	}
	defer release()

	b := &intakeBatch{s: s, lane: repository.Lane(source, s.batches.Add(1))}
	b.extra = s.receiving.Add(1) > usualParallel
	defer s.receiving.Add(-1)
	defer b.release()

	limited := &io.LimitedReader{R: r, N: MaxBatch}
	b.r = wire.NewReader(limited, nil)
	b.r.Grow = func(n int) ([]byte, error) {
		err := b.grow(ctx, n)
		return b.free, err
	}
	if err := b.firstBuffer(ctx); err != nil {
		return err
	}

	for {
		rec, err := b.r.Next()
		if err != nil || rec.Kind != wire.KindFrame {
			if err := b.verifyHeld(ctx); err != nil {
				return err
			}
		}

		if err == io.EOF { // Not errors.Is: an error from Grow may wrap the io.EOF of a broken connection to the store.
			return s.checkpointIfDue(ctx, checkpointEvery)
		}
		if errors.Is(err, wire.ErrTruncated) && limited.N == 0 {
			return fmt.Errorf("%w: more than %d bytes", ErrBatch, MaxBatch)
		}
		if err != nil {
			return fmt.Errorf("read batch: %w", err)
		}

		if err := b.handleRecord(ctx, rec); err != nil {
			return errors.Join(err, b.verifyHeld(ctx)) // keep the earlier frames
		}
	}
}

// intakeBatch is the state of one Batch call. It holds one scratch buffer at a time.
type intakeBatch struct {
	s      *Session
	lane   uint64 // keeps this batch's frames adjacent in a pack
	extra  bool   // more than usualParallel batches were running when this one began
	r      *wire.Reader
	buf    *buffer.Buffer
	free   []byte          // the part of buf after the held frames
	held   []receivedFrame // frames in buf that are not stored yet
	hasher chunk.Hasher
}

// firstBuffer acquires the batch's initial buffer. It uses wideBuffer if the CPU can hash several frames in parallel,
// the client sends few batches at once, and half of the pool stays free. Otherwise it waits for a smallBuffer.
func (b *intakeBatch) firstBuffer(ctx context.Context) error {
	pool := b.s.Scratch
	if digest.Kernel().Lanes > 2 && !b.extra && pool.Lent()+wideBuffer <= pool.Budget()/2 {
		b.buf = pool.Try(wideBuffer)
	}
	if b.buf == nil {
		return b.replaceBuffer(ctx, smallBuffer)
	}
	b.use(b.buf.Bytes())
	return nil
}

// replaceBuffer switches to a buffer of n bytes. It releases the old one first, because waiting for scratch memory
// while holding some could deadlock.
func (b *intakeBatch) replaceBuffer(ctx context.Context, n int) error {
	b.release()
	if b.extra {
		ctx = buffer.WithExtra(ctx)
	}
	buf, err := b.s.Scratch.GetOrReserve(ctx, n, n)
	if err != nil {
		return fmt.Errorf("allocate batch buffer: %w", err)
	}
	b.buf = buf
	b.use(buf.Bytes())
	return nil
}

// use makes the reader put the next record into mem.
func (b *intakeBatch) use(mem []byte) {
	b.free = mem
	b.r.SetBuffer(mem)
}

func (b *intakeBatch) grow(ctx context.Context, n int) error {
	if err := b.verifyHeld(ctx); err != nil || n <= len(b.free) {
		return err
	}
	return b.replaceBuffer(ctx, largeBuffer)
}

func (b *intakeBatch) release() {
	b.buf.Release()
	b.buf = nil
}

func (b *intakeBatch) handleRecord(ctx context.Context, rec wire.Record) error {
	switch rec.Kind {
	case wire.KindFrame:
		return b.frame(ctx, rec)
	case wire.KindLeaf:
		return b.s.leaf(ctx, rec.Span, rec.Data)
	default:
		return fmt.Errorf("%w: it contains a %s record", ErrBatch, rec.Kind)
	}
}
