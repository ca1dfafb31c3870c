package intake

import (
	"context"
	"errors"
	"fmt"
	"io"

	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
	"loggia/transfer/wire"
)

// MaxBatch bounds one batch, in bytes.
const MaxBatch = 8 << 20

// smallBuffer is what a batch is read and unpacked in, in bytes: the usual frames of 512 KiB fit, packed beside what they unpack to, and
// plain ones by two. It goes on in a large one at the first frame that does not fit. The pool lends so much in one piece.
const (
	smallBuffer = wire.MinBuffer + 768<<10
	largeBuffer = wire.MaxRecord + frame.MaxPlain + frame.Slack
)

// Batch takes one batch in. It returns when all of it is accepted: checked, and on its way to
// the store; Durable tells what has arrived there. Batches may come in parallel, in any order, and
// twice; source tells apart those who send some at the same time, and need not be known. Errors: ErrFrame, ErrLeaf, ErrBatch, ErrTooMuch, ErrPending, ErrClosed, those of package wire, of the reader and
// of the store.
func (s *Session) Batch(ctx context.Context, source int, r io.Reader) error {
	ctx, leave, err := s.enter(ctx, 1)
	if err != nil {
		return err
	}
	defer leave()
	b := &intakeBatch{s: s, lane: repository.Lane(source, s.batches.Add(1))}
	defer b.release()
	limited := &io.LimitedReader{R: r, N: MaxBatch}
	b.r = wire.NewReader(limited, nil)
	b.r.Grow = func(n int) ([]byte, error) {
		err := b.grow(ctx, n)
		return b.free, err
	}
	if err := b.lend(ctx, smallBuffer); err != nil {
		return err
	}
	for {
		rec, err := b.r.Next()
		if err != nil || rec.Kind != wire.KindFrame {
			if err := b.settle(ctx); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return s.checkpointIfDue(ctx, checkpointEvery)
		}
		if errors.Is(err, wire.ErrTruncated) && limited.N == 0 {
			return fmt.Errorf("%w: more than %d bytes", ErrBatch, MaxBatch)
		}
		if err != nil {
			return fmt.Errorf("read batch: %w", err)
		}
		if err := b.take(ctx, rec); err != nil {
			return errors.Join(err, b.settle(ctx)) // what came before is kept
		}
	}
}

// intakeBatch is one call of Batch. It holds one buffer of the scratch pool at a time.
type intakeBatch struct {
	s      *Session
	lane   uint64 // what came together lies together
	r      *wire.Reader
	buf    *buffer.Buffer
	free   []byte    // of buf, behind the frames that are held
	held   []arrived // not hashed yet
	hasher chunk.Hasher
}

// lend exchanges the buffer for another; the old one goes back first, so that nobody waits for
// scratch memory while holding some.
func (b *intakeBatch) lend(ctx context.Context, n int) error {
	b.release()
	buf, err := b.s.Scratch.Get(ctx, n)
	if err != nil {
		return fmt.Errorf("allocate batch buffer: %w", err)
	}
	b.buf = buf
	b.use(buf.Bytes())
	return nil
}

// use has the next record read into mem.
func (b *intakeBatch) use(mem []byte) {
	b.free = mem
	b.r.SetBuffer(mem)
}

// grow makes room for a record of n bytes.
func (b *intakeBatch) grow(ctx context.Context, n int) error {
	if err := b.settle(ctx); err != nil || n <= len(b.free) {
		return err
	}
	return b.lend(ctx, largeBuffer)
}

func (b *intakeBatch) release() {
	b.buf.Release()
	b.buf = nil
}

func (b *intakeBatch) take(ctx context.Context, rec wire.Record) error {
	switch rec.Kind {
	case wire.KindFrame:
		return b.frame(ctx, rec)
	case wire.KindLeaf:
		return b.s.leaf(ctx, rec.Span, rec.Data)
	default:
		return fmt.Errorf("%w: it contains a %s record", ErrBatch, rec.Kind)
	}
}
