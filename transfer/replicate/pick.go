package replicate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"loggia/transfer/frame"
)

// launch sends off every flight that can be.
func (d *dispatcher) launch(ctx context.Context) error {
	d.updatePeers(ctx)
	for {
		started := false
		for _, s := range d.idle() {
			if len(d.requests) >= maxRequests || s.inFlight >= d.streams(s) {
				continue
			}
			pieces := d.pick(s)
			if len(pieces) == 0 {
				continue
			}
			if err := d.start(ctx, s, pieces); err != nil {
				return err
			}
			started = true
		}
		if !started {
			return nil
		}
	}
}

// idle returns the sources that may be asked now, the best first.
func (d *dispatcher) idle() (out []*sourceState) {
	used := d.used()
	for _, s := range d.r.sourceSet.list() {
		if d.r.sourceSet.ready(s) && used[s] {
			out = append(out, s)
		}
	}
	rank(out)
	return out
}

// needed says whether a whole holder may have a piece that waits and that nobody in use has.
func (d *dispatcher) needed(s *sourceState, used map[*sourceState]bool) bool {
	return slices.ContainsFunc(d.open, func(p *piece) bool {
		if p.requests > 0 || len(p.misses) == 0 || !d.serves(s, p) {
			return false
		}
		for u := range used {
			if d.serves(u, p) {
				return false
			}
		}
		return true
	})
}

// connections is how many connections a flight to the source is read over. Where regions wait for each other's pieces, several sources share the disk, or connections
// are not equally fast, flights are short, and each has one.
func (d *dispatcher) connections(s *sourceState) int64 {
	if w := d.wide(s); w != nil {
		return int64(max(1, w.Connections()))
	}
	return 1
}

// wide returns the source where it may get wide flights, and nil elsewhere.
func (d *dispatcher) wide(s *sourceState) Wide {
	if w, ok := s.Source.(Wide); ok && len(d.peers) == 0 && s.speed.near() && len(d.used()) <= 1 && !d.r.deltas.policy.Deltas() {
		return w
	}
	return nil
}

// trial is how long others wait for the first flight from a source, where that is to show over how many connections it can be read: what they
// bring meanwhile costs more.
const trial = 100 * time.Millisecond

// streams is how many flights at once a source may have: one, where that is wide, or shows whether the next can be.
func (d *dispatcher) streams(s *sourceState) int {
	w := d.wide(s)
	unknown := !s.ended && w != nil && w.Connections() == 0
	for f := range d.requests {
		if f.from == s && (f.connections > 1 || unknown && d.r.sourceSet.now().Sub(f.began) < trial) {
			return 1
		}
	}
	n := d.r.o.Streams
	if n == 0 && d.onTrial(s) {
		return 1
	}
	if n == 0 {
		n = s.speed.requests()
		if len(d.peers) > 0 {
			n = max(2, n*2/3) // a piece that takes long is long of no use to others
		}
	}
	return max(1, min(n, maxRequests/max(1, len(d.used()))))
}

// candidate is a piece that a source may be asked for; the least order comes first.
type candidate struct {
	*piece
	order uint64
}

// pick chooses what a source is asked for next.
func (d *dispatcher) pick(s *sourceState) []*piece {
	var choice []candidate
	switch {
	case s.peer != nil, s.upstream.Load():
		choice = d.offered(s)
	case d.topology.forming:
		return nil
	case d.r.relayed.Load():
		choice = d.lacking(s)
	case len(d.peers) == 0:
		return d.join(s, d.waiting(s))
	default:
		choice = d.designated(s)
	}
	if len(choice) == 0 {
		return d.more(s)
	}
	slices.SortFunc(choice, func(a, b candidate) int { return cmp.Compare(a.order, b.order) })
	return d.join(s, choice)
}

// waiting returns what a whole holder may be asked for where nobody else makes the copy.
func (d *dispatcher) waiting(s *sourceState) (out []candidate) {
	var stored int64
	for _, p := range d.open {
		if p.requests == 0 && d.serves(s, p) {
			out = append(out, candidate{piece: p})
			if stored += p.stored; stored > wideBatch {
				break
			}
		}
	}
	if len(out) == 0 {
		if p := d.overdue(s); p != nil {
			out = append(out, candidate{piece: p})
		}
	}
	return out
}

// offered returns what a member has, rarest first.
func (d *dispatcher) offered(s *sourceState) (out []candidate) {
	for _, p := range d.open {
		if p.requests == 0 && d.serves(s, p) {
			mine := weight(d.r.o.Region, d.r.o.Disk.Root, p.Piece)
			out = append(out, candidate{p, uint64(d.holders(p))<<56 | mine>>8})
		}
	}
	return out
}

// holders counts the members that have a piece.
func (d *dispatcher) holders(p *piece) (n int) {
	for _, m := range d.peers {
		if m.has(p.Piece) {
			n++
		}
	}
	return n
}

// designated returns the pieces of which we are the designee and that no member has.
func (d *dispatcher) designated(s *sourceState) (out []candidate) {
	for _, p := range d.open {
		if p.requests == 0 && d.serves(s, p) && d.holders(p) == 0 && d.designee(p.Piece, nil) == nil {
			out = append(out, candidate{p, weight(d.r.o.Region, d.r.o.Disk.Root, p.Piece)})
		}
	}
	return out
}

// more returns what a source is asked for that has nothing of its own to do.
func (d *dispatcher) more(s *sourceState) []*piece {
	if s.peer == nil && !d.r.relayed.Load() {
		if d.r.idleTime() > d.peerTimeout() {
			for _, p := range d.open {
				if p.requests == 0 && d.serves(s, p) {
					return []*piece{p}
				}
			}
		}
		if p := d.help(s); p != nil {
			return []*piece{p}
		}
		if p := d.spare(s); p != nil {
			d.extraBytes += p.stored
			return []*piece{p}
		}
	}
	if p := d.overdue(s); p != nil {
		return []*piece{p}
	}
	return nil
}

// help returns the piece that a late member would come to last, if it is ours after it.
func (d *dispatcher) help(s *sourceState) (last *piece) {
	for _, m := range d.peers {
		left := 0
		var theirs *piece
		var most uint64
		for _, p := range d.open {
			if p.requests > 0 || !d.serves(s, p) || d.holders(p) > 0 || d.designee(p.Piece, nil) != m {
				continue
			}
			left++
			if w := weight(m.Region(), d.r.o.Disk.Root, p.Piece); w > most && d.designee(p.Piece, m) == nil {
				theirs, most = p, w
			}
		}
		if theirs != nil && d.late(m, left) {
			return theirs
		}
	}
	return nil
}

// spareParts says how much regions together take from whole holders beside their shares, when those have nothing else to do:
// a twelfth of a copy.
const spareParts = 12

// spare returns a piece that waits for members only. Towards the end they have more to send than the whole holders, whose share is
// done: a little from there makes the last region end sooner.
func (d *dispatcher) spare(s *sourceState) (best *piece) {
	if !d.planDone {
		return nil
	}
	left := d.r.total()/int64(spareParts*(1+len(d.peers))) - d.extraBytes
	var least uint64
	for _, p := range d.open {
		if p.requests > 0 || p.stored > left || !d.serves(s, p) {
			continue
		}
		if w := weight(d.r.o.Region, d.r.o.Disk.Root, p.Piece); best == nil || w < least {
			best, least = p, w
		}
	}
	return best
}

// A flight is overdue after overdueLeast and when another source would need a third of what it still takes.
const (
	minOverdue        = 2 * time.Second
	overdueFactor     = 3
	unmeasuredTimeout = 10 * time.Second // where nothing is known of the other source
)

// overdue returns a piece of a flight that takes far longer than this source would need: it is asked for twice. All
// other pieces are done or on their way. Of a flight's pieces the last comes first: the flight may yet bring those before it.
func (d *dispatcher) overdue(s *sourceState) *piece {
	if !d.planDone {
		return nil
	}
	now := d.r.sourceSet.now()
	for _, p := range slices.Backward(d.open) {
		if p.requests == 0 || !d.serves(s, p) || s.peer == nil && d.designee(p.Piece, nil) != nil {
			continue
		}
		if p.requests > 1 {
			if rate, _ := s.speed.get(); rate > 0 && d.stranded(p, now) {
				return p
			}
			continue
		}
		f := d.requestFor(p)
		if f == nil || f.indexing(now) || len(d.r.wants.remaining(p)) == 0 {
			continue
		}
		took := now.Sub(f.began)
		if f.from == s {
			if f.lags(took) {
				return p
			}
			continue
		}
		transferTime, known := s.speed.transferTime(p.stored)
		if !known {
			transferTime = unmeasuredTimeout / overdueFactor
		}
		if took > max(minOverdue, overdueFactor*transferTime) && f.left(took) > overdueFactor*transferTime {
			return p
		}
	}
	return nil
}

// stranded reports whether all requests for a piece went to unmeasured sources that have long sent nothing. Unreachable
// sources would otherwise pass the piece between them forever, since unmeasured sources are asked first.
func (d *dispatcher) stranded(p *piece, now time.Time) bool {
	for f := range d.requests {
		if !slices.Contains(f.pieces, p) {
			continue
		}
		if rate, _ := f.from.speed.get(); rate > 0 || f.bytes.Load() > 0 || now.Sub(f.began) < unmeasuredTimeout {
			return false
		}
	}
	return len(d.r.wants.remaining(p)) > 0
}

// A flight lags behind others from the same source after lagLeast, lagTrips round trips, and three times what it usually takes for the
// bytes that came and for the frame that may be under way: its connection has lost packets and waits for a timer, or has a small window.
// Whoever is merely held back by a limit is as slow as all others from there.
const (
	minLag   = 300 * time.Millisecond
	lagTrips = 4
)

// lags says whether another connection to the same source would bring sooner what the flight still has to.
func (f *request) lags(took time.Duration) bool {
	_, rtt := f.from.speed.get()
	transferTime, known := f.from.speed.transferTime(f.bytes.Load()/f.connections + frame.DefaultTarget)
	return known && took > max(minLag, lagTrips*rtt, overdueFactor*transferTime)
}

// left guesses how long the flight still takes.
func (f *request) left(took time.Duration) time.Duration {
	var stored int64
	for _, p := range f.pieces {
		stored += p.stored
	}
	received := f.bytes.Load()
	if received == 0 {
		return time.Hour
	}
	return time.Duration(float64(took) * float64(max(0, stored-received)) / float64(received))
}

func (d *dispatcher) requestFor(p *piece) *request {
	for f := range d.requests {
		if slices.Contains(f.pieces, p) {
			return f
		}
	}
	return nil
}

// Of what is left a flight takes at most such a part, so that all ways are busy to the end and members soon have
// something for each other; but never less than leastPortion, as a request has its price.
const (
	parts          = 2 * nearRequests // where nobody else makes the copy
	sharedParts    = 16               // of each region's share
	minRequestSize = 512 << 10
)

// requestSize is how many stored bytes, and how many chunks, to ask a source for at once.
func (d *dispatcher) requestSize(s *sourceState) (stored int64, chunks int) {
	if connections := d.connections(s); connections > 1 {
		return min(wideBatch, wideTime*connections*s.speed.batch(wideBatch)), wideChunks
	}
	var left, waiting int64
	for _, p := range d.open {
		if left += p.stored; p.requests == 0 {
			waiting += p.stored
		}
	}
	n, most := parts, int64(maxBatch)
	switch {
	case len(d.peers) > 0:
		n = sharedParts * (1 + len(d.peers))
	case s.speed.near(): // A flight begins and ends within packs, and each end is one more request to the store.
		left, n, most = waiting, nearRequests+1, longBatch
	}
	return min(s.speed.batch(most), max(minRequestSize, left/int64(n))), maxChunks
}

// join takes as many pieces as one flight to the source carries.
func (d *dispatcher) join(s *sourceState, choice []candidate) (out []*piece) {
	var stored int64
	chunks := 0
	requestSize, most := d.requestSize(s)
	for _, c := range choice {
		if len(out) > 0 && (stored+c.stored > requestSize || chunks+c.chunks > most) {
			break
		}
		out = append(out, c.piece)
		stored += c.stored
		chunks += c.chunks
	}
	return out
}
