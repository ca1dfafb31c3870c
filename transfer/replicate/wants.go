package replicate

import (
	"sync"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
)

// wants tracks the chunks that a run's in-flight requests are waiting for. It is safe for concurrent use.
type wants struct {
	completed chan struct{} // signaled when done or freed is not empty

	mu    sync.Mutex
	left  idmap.Map[*piece] // the piece of each chunk that is in flight and not claimed
	done  []*piece          // complete pieces that take has not returned yet
	freed []*piece          // formerly held pieces that take has not returned yet
}

func newWants() *wants { return &wants{completed: make(chan struct{}, 1)} }

// load registers the chunks in p.want as outstanding.
func (w *wants) load(p *piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.missing = len(p.want)
	for _, ref := range p.want {
		w.left.Set(ref.ID, p)
	}
}

// leave records that a request for p has ended. If it was the last one, p's outstanding chunks are unregistered. lacks
// reports whether there were any, which means that the request did not deliver them.
//
// A frame can contain chunks of several pieces, so a request for another piece may still be storing chunks of p. In
// that case held is true, and p is not requested again until those chunks are stored or unclaimed.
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

// remaining returns the chunks of a piece that are neither stored nor claimed.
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

// any reports whether any of the chunks is wanted.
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

// claim reserves the wanted chunks of a frame that is about to be stored, so that later duplicates are discarded. It
// returns the piece of each claimed chunk.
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

// kept marks claimed chunks as stored by the given request.
func (w *wants) kept(pieces []*piece, by *request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range pieces {
		p.claimed--
		p.missing--
		if p.missing == 0 {
			p.by = by
			w.done = append(w.done, p)
		}
		w.free(p)
	}
	w.notify()
}

// unclaim drops the claims on chunks that were not stored because their request was canceled. Their pieces are reloaded
// from the plan once they have no requests.
func (w *wants) unclaim(pieces []*piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range pieces {
		p.claimed--
		w.free(p)
	}
	w.notify()
}

// free releases a held piece once it has no claimed chunks. w.mu is held.
func (w *wants) free(p *piece) {
	if p.held && p.claimed == 0 {
		p.held = false
		w.freed = append(w.freed, p)
	}
}

// notify wakes the dispatcher if there are pieces to take. w.mu is held.
func (w *wants) notify() {
	if len(w.done)+len(w.freed) > 0 {
		select {
		case w.completed <- struct{}{}:
		default:
		}
	}
}

// take returns the pieces that were completed or released since the last call.
func (w *wants) take() (done, freed []*piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	done = w.done
	freed = w.freed
	w.done = nil
	w.freed = nil
	return done, freed
}
