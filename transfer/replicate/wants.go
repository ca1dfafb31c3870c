package replicate

import (
	"sync"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
)

// wants is what the flights of a run together wait for. It is safe for use by many goroutines.
type wants struct {
	completed chan struct{} // has one element where done or freed is not empty

	mu    sync.Mutex
	left  idmap.Map[*piece] // chunks of flying pieces that have not come
	done  []*piece          // pieces that are all there and that nobody was told of
	freed []*piece          // pieces that leave held, and of which nothing is claimed any more
}

func newWants() *wants { return &wants{completed: make(chan struct{}, 1)} }

// load makes all that a piece wants wanted.
func (w *wants) load(p *piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.missing = len(p.want)
	for _, ref := range p.want {
		w.left.Set(ref.ID, p)
	}
}

// leave ends a flight for a piece; last says that no other is for it, so that what has not come is forgotten. It returns whether a chunk
// lacks that nobody has claimed. Frames hold chunks of several pieces: what another flight has claimed may not be kept yet. Then the
// piece is held, until freed.
func (w *wants) leave(p *piece, last bool) (lacks, held bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, ref := range p.want {
		if at, _ := w.left.Get(ref.ID); at != p {
			continue
		}
		lacks = true
		if last {
			w.left.Delete(ref.ID)
		}
	}
	p.held = last && p.claimed > 0
	return lacks, p.held
}

// remaining returns what is wanted of a piece: neither there nor about to be kept.
func (w *wants) remaining(p *piece) (refs []chunk.Ref) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, ref := range p.want {
		if at, _ := w.left.Get(ref.ID); at == p {
			refs = append(refs, ref)
		}
	}
	return refs
}

// any says whether one of the chunks is wanted.
func (w *wants) any(refs []chunk.Ref) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, ref := range refs {
		if w.left.Has(ref.ID) {
			return true
		}
	}
	return false
}

// claim takes the chunks for a frame that is about to be kept: whoever else brings them is too late. It returns
// each one's piece.
func (w *wants) claim(refs []chunk.Ref) (pieces []*piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, ref := range refs {
		if p, ok := w.left.Get(ref.ID); ok {
			w.left.Delete(ref.ID)
			p.claimed++
			pieces = append(pieces, p)
		}
	}
	return pieces
}

// kept counts claimed chunks as there; by is the flight that brought them.
func (w *wants) kept(pieces []*piece, by *request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range pieces {
		p.claimed--
		if p.missing--; p.missing == 0 {
			p.by = by
			w.done = append(w.done, p)
		}
		w.free(p)
	}
	w.notify()
}

// unclaim gives up claimed chunks that were not kept: the frame's flight was called back. Nobody waits for them any more; their pieces
// are read again from the plan when no flight is for them.
func (w *wants) unclaim(pieces []*piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range pieces {
		p.claimed--
		w.free(p)
	}
	w.notify()
}

// free lets a held piece go of which nothing is claimed any more. w.mu is held.
func (w *wants) free(p *piece) {
	if p.held && p.claimed == 0 {
		p.held = false
		w.freed = append(w.freed, p)
	}
}

// notify says that there is something to take. w.mu is held.
func (w *wants) notify() {
	if len(w.done)+len(w.freed) > 0 {
		select {
		case w.completed <- struct{}{}:
		default:
		}
	}
}

// take returns the pieces that are all there, and those that are not held any more, since the last call.
func (w *wants) take() (done, freed []*piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	done, freed = w.done, w.freed
	w.done, w.freed = nil, nil
	return done, freed
}
