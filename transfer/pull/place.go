package pull

import (
	"errors"
	"fmt"

	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
)

// placer decodes, verifies and writes one frame at a time.
type placer struct {
	dec    *codec.Decoder
	stored []byte // a copy of the frame, if it is placed in the background
	plain  []byte // buffer for decoding frames
	hasher chunk.Hasher

	// These fields describe the current frame.
	length  int // total bytes of the frame's chunks
	claimed []claimedChunk
	runs    []run
}

// claimedChunk is a wanted chunk at an offset of a decoded frame.
type claimedChunk struct {
	chunk.Ref
	lo    int
	first int64 // first guest offset
}

// run is a range of a decoded frame that is also contiguous on the disk, so it takes one write.
type run struct {
	lo, hi int
	at     int64
}

// failedFrame is a frame that another goroutine could not place.
type failedFrame struct {
	claimed []claimedChunk
	err     error
}

// fewCores is the number of cores that the default number of concurrent requests keeps busy when each fetcher places
// its own frames. Frames are placed in the background only if the pull has more cores than this.
const fewCores = inflight.Usual

func (p *puller) idlePlacer() *placer {
	if idle, ok := p.placers.Get().(*placer); ok {
		return idle
	}
	return &placer{}
}

// takeCore tries to reserve a core and memory from the budget to place a frame in the background, and reports whether
// it succeeded. It always fails in a pull with deltas, because the delta policy measures how long the fetcher takes for
// each frame.
func (p *puller) takeCore() bool {
	cores := p.share.Workers()
	if cores <= fewCores || p.deltas != nil {
		return false
	}
	if p.placing.Add(1) > int64(cores) || !p.share.Grow(placerMemory) {
		p.placing.Add(-1)
		return false
	}
	return true
}

// returnCore undoes takeCore, and makes the placer idle.
func (p *puller) returnCore(used *placer) {
	p.placers.Put(used)
	p.share.Shrink(placerMemory)
	p.placing.Add(-1)
}

// place decodes a frame, verifies its wanted chunks and writes them to their offsets. If that fails, all those chunks
// remain outstanding. The work may continue in the background, so the caller must call settle after the last frame.
func (f *fetcher) place(stored []byte, refs []chunk.Ref) error {
	if !f.useful(refs) {
		f.waste += int64(len(stored))
		if f.waste > f.job.wasteLimit() {
			return errUnexpectedData
		}
		return nil
	}
	f.waste = 0
	if err := f.backgroundFailure(); err != nil {
		return err
	}

	p := f.idlePlacer()
	if f.takeCore() {
		return f.placeInBackground(p, stored, refs)
	}
	defer f.placers.Put(p)
	b, err := p.decode(stored)
	if err != nil {
		return err
	}
	return f.placeWith(p, b, refs)
}

// placePlain is like place for the decoded bytes of a frame or delta. It does not work in the background.
func (f *fetcher) placePlain(b []byte, refs []chunk.Ref) error {
	p := f.idlePlacer()
	defer f.placers.Put(p)
	return f.placeWith(p, b, refs)
}

func (f *fetcher) placeWith(p *placer, plain []byte, refs []chunk.Ref) error {
	err := f.claim(p, refs)
	if err == nil {
		err = f.write(p, plain)
	}
	if err != nil {
		f.unclaim(p.claimed)
	}
	return err
}

// backgroundFailure returns the error of an earlier frame that has failed in the background.
func (f *fetcher) backgroundFailure() error {
	f.failedMu.Lock()
	failed := len(f.failed) > 0
	f.failedMu.Unlock()
	if failed {
		return f.settle()
	}
	return nil
}

// placeInBackground places a frame in a new goroutine, on the core that takeCore has reserved.
func (f *fetcher) placeInBackground(p *placer, stored []byte, refs []chunk.Ref) error {
	if err := f.claim(p, refs); err != nil {
		f.unclaim(p.claimed)
		f.returnCore(p)
		return err
	}

	p.stored = append(p.stored[:0], stored...)
	f.placed.Go(func() {
		defer f.returnCore(p)
		b, err := p.decode(p.stored)
		if err == nil {
			err = f.write(p, b)
		}
		if err != nil {
			f.failedMu.Lock()
			f.failed = append(f.failed, failedFrame{p.claimed, err})
			f.failedMu.Unlock()
			p.claimed = nil
		}
	})
	return nil
}

// settle waits for the frames in the background. The chunks of those that have failed become outstanding again.
func (f *fetcher) settle() (err error) {
	f.placed.Wait()
	for _, failed := range f.failed {
		f.unclaim(failed.claimed)
		err = firstFailure(err, failed.err)
	}
	f.failed = nil
	return err
}

// firstFailure returns a, or b if a is nil. If both are errors and a is a verification error, it returns b: the caller
// retries after a verification error, so such an error must not hide a different one.
func firstFailure(a, b error) error {
	if a == nil || b != nil && errors.Is(a, ErrVerification) {
		return b
	}
	return a
}

// claim plans the writes of a frame's wanted chunks. It marks the chunks in p.claimed as received, even on error.
func (f *fetcher) claim(p *placer, refs []chunk.Ref) error {
	p.length = 0
	p.claimed = p.claimed[:0]
	p.runs = p.runs[:0]
	for _, ref := range refs {
		if int64(ref.Length) > int64(frame.MaxPlain-p.length) {
			return errShortFrame
		}
		lo, hi := p.length, p.length+int(ref.Length)
		p.length = hi
		c := f.wants(ref.ID)
		if c == nil {
			continue
		}
		if ref.Length != c.length {
			return mismatch(ref.ID)
		}
		p.plan(run{lo, hi, c.first})
		for _, at := range c.others {
			p.plan(run{lo, hi, at})
		}
		c.received = true
		f.left--
		p.claimed = append(p.claimed, claimedChunk{ref, lo, c.first})
	}
	return nil
}

func (f *fetcher) unclaim(claimed []claimedChunk) {
	for _, c := range claimed {
		f.job.chunks.Find(c.ID).received = false
	}
	f.left += len(claimed)
}

// write verifies the claimed chunks in plain, writes them and records their offsets. It may run in the background.
func (f *fetcher) write(p *placer, plain []byte) error {
	if err := p.verify(plain); err != nil {
		return err
	}
	defer f.report() // on a slow link, a job takes minutes
	if f.memory != nil {
		for _, r := range p.runs {
			f.fetched.Add(int64(copy(f.memory[r.at:], plain[r.lo:r.hi])))
		}
		return nil
	}
	for _, r := range p.runs {
		if err := f.out.write(plain[r.lo:r.hi], r.at); err != nil {
			return err
		}
		f.fetched.Add(int64(r.hi - r.lo))
	}
	for _, c := range p.claimed {
		if err := f.done.Add(c.ID, uint64(c.first)); err != nil {
			return err
		}
	}
	return nil
}

var errShortFrame = fmt.Errorf("%w: frame is shorter than its chunks", ErrVerification)

func mismatch(id chunk.ID) error {
	return fmt.Errorf("%w: chunk %s does not match its digest", ErrVerification, id.Short())
}

// decode returns the bytes of a frame, which are valid until the next call and may point into stored.
func (p *placer) decode(stored []byte) (_ []byte, err error) {
	if p.dec == nil {
		if p.dec, err = codec.NewDecoder(1); err != nil {
			return nil, err
		}
		p.plain = make([]byte, 0, frame.DefaultTarget+frame.Slack)
	}
	b, err := frame.Open(p.plain[:0], stored, p.dec)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrVerification, err)
	}
	if cap(b) > cap(p.plain) && len(b) > 0 && (len(b) > len(stored) || &b[0] != &stored[len(stored)-len(b)]) {
		p.plain = b // keep the grown buffer (at most frame.MaxPlain), which does not alias stored
	}
	return b, nil
}

func (p *placer) verify(plain []byte) error {
	if len(plain) < p.length {
		return errShortFrame
	}
	for _, c := range p.claimed {
		p.hasher.Add(plain[c.lo : c.lo+int(c.Length)])
	}
	for i, id := range p.hasher.IDs() {
		if id != p.claimed[i].ID {
			return mismatch(p.claimed[i].ID)
		}
	}
	return nil
}

// plan queues a run for writing, and merges it with the previous one if they are adjacent.
func (p *placer) plan(r run) {
	if n := len(p.runs); n > 0 {
		if l := &p.runs[n-1]; l.hi == r.lo && l.at+int64(l.hi-l.lo) == r.at {
			l.hi = r.hi
			return
		}
	}
	p.runs = append(p.runs, r)
}
