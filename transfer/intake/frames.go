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

// receivedFrame is a frame whose id has not been computed yet. Its slices point into the batch's buffer.
type receivedFrame struct {
	record []byte // the part of the buffer that the frame's wire record occupies
	stored []byte
	final  []byte // the bytes to store, set by seal: stored or its encrypted form
	refs   []chunk.Ref
	length uint32 // uncompressed
	plain  []byte // nil once the chunks are verified
}

const (
	// nextFrameSpace is what a typical frame needs to be received and decompressed.
	nextFrameSpace = frame.DefaultTarget + frame.DefaultTarget/4
	// maxHeld limits the frames that have been decompressed, but not yet charged to the upload's limit.
	maxHeld = 32
)

// frame decodes one frame, or skips it if all its chunks are already stored. The frame is held in the buffer while
// there is space for another, because hashing several frames together takes only as long as hashing the longest one.
// Its chunks are verified immediately if the next frame or encryption will overwrite them.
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

	f := receivedFrame{
		record: b.free[:len(b.free)-len(rest)],
		stored: rec.Data,
		refs:   slices.Clone(rec.Refs),
		length: h.Plain,
		plain:  plain,
	}

	full := len(rest) < nextFrameSpace || len(b.held)+1 == maxHeld
	overwritten := compressed && !full || b.s.Repository.Encryption != nil
	if overwritten {
		f.addChunks(&b.hasher)
		if err := f.checkChunks(b.hasher.IDs()); err != nil {
			return err
		}
		f.plain = nil
	}

	b.held = append(b.held, f)
	if full {
		return b.verifyHeld(ctx)
	}
	b.use(rest)
	return nil
}

// seal sets f.final to the encrypted frame, or to f.stored if key is nil. The Writer could encrypt the frame too, but
// it would then hash the encrypted frames one at a time. The result overwrites the wire record. It fits there, because
// the record's chunk list is longer than the overhead of encryption.
func (f *receivedFrame) seal(key *frame.Key) error {
	f.final = f.stored
	if key == nil {
		return nil
	}
	return key.Seal(f.stored, func(sealed []byte) error {
		f.final = append(f.record[:0:len(f.record)], sealed...)
		return nil
	})
}

// addChunks queues the frame's chunks for hashing.
func (f receivedFrame) addChunks(h *chunk.Hasher) {
	rest := f.plain
	for _, ref := range f.refs {
		h.Add(rest[:ref.Length])
		rest = rest[ref.Length:]
	}
}

// checkChunks compares the ids that the client declared for the frame's chunks with the computed ids, which must be at
// the start of ids.
func (f receivedFrame) checkChunks(ids []chunk.ID) error {
	for i, ref := range f.refs {
		if got := ids[i]; got != ref.ID {
			return fmt.Errorf("%w: chunk %s has the hash %s", ErrFrame, ref.ID.Short(), got.Short())
		}
	}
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

// verifyHeld hashes the held frames and their unverified chunks, and stores the frames. Afterwards the whole buffer is free.
func (b *intakeBatch) verifyHeld(ctx context.Context) error {
	if len(b.held) == 0 {
		return nil
	}
	held := b.held
	b.held = held[:0]
	key, err := b.s.Repository.DataKey(ctx)
	if err != nil {
		return fmt.Errorf("store frame: %w", err)
	}
	for i := range held {
		f := &held[i]
		if err := f.seal(key); err != nil {
			return fmt.Errorf("store frame: %w", err)
		}
		b.hasher.Add(f.final)
		if f.plain != nil {
			f.addChunks(&b.hasher)
		}
	}

	ids := b.hasher.IDs()
	for _, f := range held {
		frameID := ids[0]
		ids = ids[1:]
		if f.plain != nil {
			if err := f.checkChunks(ids); err != nil {
				return err
			}
			ids = ids[len(f.refs):]
		}
		if err := b.storeFrame(ctx, f, frameID); err != nil {
			return err
		}
	}
	b.use(b.buf.Bytes())
	return nil
}

// storeFrame adds a verified frame to the repository.
func (b *intakeBatch) storeFrame(ctx context.Context, f receivedFrame, id chunk.ID) error {
	if err := b.s.chargePlain(int64(f.length)); err != nil {
		return err
	}
	if err := b.s.repo.add(ctx, b.lane, f.final, id, f.length, f.refs); err != nil {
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
