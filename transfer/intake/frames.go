package intake

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/wire"
)

// receivedFrame is a frame that has not been hashed yet. Its slices point into the batch's buffer.
type receivedFrame struct {
	stored, plain []byte
	refs          []chunk.Ref
}

// frame decodes one frame, or skips it if all its chunks are already stored. An uncompressed frame stays in the buffer
// while there is space for another, because hashing two frames together takes about as long as hashing one.
func (b *intakeBatch) frame(ctx context.Context, rec wire.Record) error {
	if fresh, err := b.s.anyNew(rec.Refs); err != nil || !fresh {
		return err
	}
	h, err := b.s.parse(&rec)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFrame, err)
	}
	compressed := h.Transforms[0] != frame.Plain
	if compressed {
		if err := b.ensureSpace(ctx, &rec, int(h.Plain)+frame.Slack); err != nil {
			return err
		}
	}
	rest := b.freeAfter(&rec)
	plain, err := frame.Open(rest, rec.Data, b.s.Decoder)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFrame, err)
	}
	b.held = append(b.held, receivedFrame{stored: rec.Data, plain: plain, refs: slices.Clone(rec.Refs)})
	if compressed || len(rest) < wire.MinBuffer {
		return b.verifyHeld(ctx)
	}
	b.use(rest)
	return nil
}

// parse reads the frame header and checks it against the record's chunk list.
func (s *Session) parse(rec *wire.Record) (frame.Header, error) {
	h, err := frame.ParseHeader(rec.Data)
	if err != nil {
		return h, err
	}
	var sum int64
	for _, ref := range rec.Refs {
		if ref.Length == 0 || ref.Length > s.Params.Max {
			return h, fmt.Errorf("chunk %s of %d bytes", ref.ID.Short(), ref.Length)
		}
		sum += int64(ref.Length)
	}
	if len(rec.Refs) == 0 || sum != int64(h.Plain) {
		return h, fmt.Errorf("%d chunks of %d bytes in a frame of %d", len(rec.Refs), sum, h.Plain)
	}
	return h, nil
}

// freeAfter returns the unused part of b.free after rec, which was read into it.
func (b *intakeBatch) freeAfter(rec *wire.Record) []byte {
	return b.free[min(wire.FrameSize(len(rec.Refs), len(rec.Data)), len(b.free)):]
}

// ensureSpace makes n bytes available after the record, and may move rec.Data to the start of the buffer to do so. If
// that is not enough, it switches to a large buffer and keeps the record on the heap during the switch.
func (b *intakeBatch) ensureSpace(ctx context.Context, rec *wire.Record, n int) error {
	if len(b.freeAfter(rec)) >= n {
		return nil
	}
	if err := b.verifyHeld(ctx); err != nil {
		return err
	}
	if len(b.free)-wire.FrameSize(len(rec.Refs), len(rec.Data)) < n {
		rec.Data = bytes.Clone(rec.Data)
		if err := b.replaceBuffer(ctx, largeBuffer); err != nil {
			return err
		}
	}
	rec.Data = b.free[:copy(b.free, rec.Data)]
	return nil
}

// verifyHeld hashes the held frames and all their chunks (D3), and stores the frames. Afterwards the whole buffer is free.
func (b *intakeBatch) verifyHeld(ctx context.Context) error {
	if len(b.held) == 0 {
		return nil
	}
	held := b.held
	b.held = held[:0]
	for _, f := range held {
		if b.s.Repository.Encryption != nil {
			f.stored = f.stored[:frame.HeaderSize] // hash only the header: the Writer encrypts the frame, which changes its id
		}
		b.hasher.Add(f.stored)
		for _, ref := range f.refs {
			b.hasher.Add(f.plain[:ref.Length])
			f.plain = f.plain[ref.Length:]
		}
	}
	ids := b.hasher.IDs()
	for _, f := range held {
		if err := b.storeFrame(ctx, f, ids[:1+len(f.refs)]); err != nil {
			return err
		}
		ids = ids[1+len(f.refs):]
	}
	b.use(b.buf.Bytes())
	return nil
}

// storeFrame adds a frame to the repository if its chunks match their declared ids. ids holds the computed hashes:
// first the frame's, then the chunks'.
func (b *intakeBatch) storeFrame(ctx context.Context, f receivedFrame, ids []chunk.ID) error {
	for i, ref := range f.refs {
		if got := ids[1+i]; got != ref.ID {
			return fmt.Errorf("%w: chunk %s has the hash %s", ErrFrame, ref.ID.Short(), got.Short())
		}
	}
	if err := b.s.chargePlain(int64(len(f.plain))); err != nil {
		return err
	}
	if err := b.s.repo.add(ctx, b.lane, f.stored, ids[0], uint32(len(f.plain)), f.refs); err != nil {
		return fmt.Errorf("store frame: %w", err)
	}
	return b.s.frameStored(f.refs, int64(len(f.stored)))
}

// clashCost is charged to the upload's limit for each frame that forces a pack to close early (see
// pack.Builder.Clashes). Real disks rarely cause this, but a malicious client could otherwise create one object per
// frame.
const clashCost = 1 << 20

// chargePlain counts uncompressed bytes against the upload's limit. The limit is twice the disk's size, which allows
// for a disk that changed during the upload.
func (s *Session) chargePlain(plain int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.plain + plain + clashCost*s.repo.w.Stats().Clashes; n > 2*s.Length+MaxBatch {
		return fmt.Errorf("%w: %d bytes for a disk of %d", ErrTooMuch, n, s.Length)
	}
	s.plain += plain
	return nil
}

// anyNew reports whether refs is empty or contains a chunk that this upload has not stored yet.
func (s *Session) anyNew(refs []chunk.Ref) (bool, error) {
	for _, ref := range refs {
		if own, err := s.repo.owns(ref.ID); err != nil || !own {
			return true, err
		}
	}
	return len(refs) == 0, nil
}
