package bandwidth

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/transfer/pace"
)

// Each node of a region owns an even share of the region's limits, and lends the unused part to nodes that need more. A
// borrower renews its loans every second and stops using one that is not renewed. The lender counts a loan as outstanding
// for longer than the borrower may use it. The total therefore never exceeds the limit, even with lost messages or
// partitions, and an isolated node falls back to its even share.
const (
	// borrowerTTL is how long a loan may be used, from the time of the request. Its expiry may be noticed one tick late.
	borrowerTTL = 3 * time.Second
	// lenderTTL is how long a loan counts as outstanding, from the time of the response.
	lenderTTL = borrowerTTL + 2*tick
	// A node never lends 1/reserveDivisor of its even share, so it can start sending while it recalls its loans.
	reserveDivisor = 100
)

// lent is a loan from this node's even share to a neighbor.
type lent struct {
	part  int
	until time.Time // when the loan has certainly expired
	// previous is the earlier, larger loan. It counts until the neighbor acknowledges the reduction, or previousUntil.
	previous      int
	previousUntil time.Time
	announced     uint64 // serial of the message that announces the reduction
}

func (l lent) owed(now time.Time) (n int) {
	if now.Before(l.until) {
		n = l.part
	}
	if now.Before(l.previousUntil) {
		n = max(n, l.previous)
	}
	return n
}

// lower returns the loan reduced to at most part. The message with this serial announces the reduction.
func (l lent) lower(part int, serial uint64, now time.Time) lent {
	if n := l.owed(now); n > part {
		if l.until.After(l.previousUntil) {
			l.previousUntil = l.until
		}
		l.previous = n
		l.announced = serial
	}
	l.part = min(l.part, part)
	return l
}

// owed returns how much of this node's even share a neighbor may be using. s.mu is held.
func (s *Limiter) owed(n *neighbor, k pace.Key, now time.Time) int {
	if now.Before(n.unknownLoansUntil) {
		return max(n.lent[k].owed(now), (s.evenShare()-s.evenShare()/reserveDivisor)/len(s.neighbors))
	}
	return n.lent[k].owed(now)
}

// loans divides this node's unused share of a limit among its neighbors. s.mu is held.
func (s *Limiter) loans(k pace.Key, now time.Time) map[*neighbor]int {
	evenShare := s.evenShare()
	needs := map[*neighbor]int{}
	for _, n := range s.neighbors {
		if now.Sub(n.at) >= lenderTTL {
			continue
		}
		if need := min(n.wants[string(k)], peer.Millionths) - evenShare; need > 0 {
			needs[n] = need
		}
	}
	return maxMinShare(evenShare-max(evenShare/reserveDivisor, min(s.uses[k].want, evenShare)), needs)
}

// maxMinShare divides all equally, but gives no key more than it needs.
func maxMinShare[K comparable](all int, needs map[K]int) map[K]int {
	out := map[K]int{}
	order := slices.SortedFunc(maps.Keys(needs), func(a, b K) int { return cmp.Compare(needs[a], needs[b]) })
	for i, n := range order {
		each := all / (len(order) - i)
		if needs[n] > each { // all later keys also need more
			for _, n := range order[i:] {
				out[n] = each
			}
			return out
		}
		out[n] = needs[n]
		all -= needs[n]
	}
	return out
}

// buildRequest returns the request to a neighbor: this node's demand, and its loans after any reductions.
func (s *Limiter) buildRequest(id gallery.NodeID) peer.Shares {
	active := s.active()
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.neighbors[id]
	if n == nil {
		return peer.Shares{Active: active}
	}
	now := s.o.Clock.Now()
	for k := range s.rates {
		if part := s.loans(k, now)[n]; part < n.lent[k].part {
			n.lent[k] = n.lent[k].lower(part, n.serial+1, now)
		}
	}
	return peer.Shares{Active: active, Parts: s.message(n, now)}
}

// handleRequest records a neighbor's demand and grants it loans.
func (s *Limiter) handleRequest(id gallery.NodeID, said peer.Shares) *peer.Parts {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.neighbors[id]
	if n == nil {
		return nil
	}
	now := s.o.Clock.Now()
	s.recordMessage(n, said, now)
	if said.Parts == nil {
		return nil
	}
	if n.fresh(said.Parts, now) {
		for k, part := range n.held {
			n.held[k] = min(part, max(0, said.Parts.Lent[string(k)]))
		}
	}
	for k := range s.rates {
		s.grant(n, k, now)
	}
	return s.message(n, now)
}

// grant sets and renews a neighbor's loan for one limit. s.mu is held.
func (s *Limiter) grant(n *neighbor, k pace.Key, now time.Time) {
	room := s.evenShare() - s.evenShare()/reserveDivisor
	for _, o := range s.neighbors {
		if o != n {
			room -= s.owed(o, k, now)
		}
	}
	part := max(0, min(s.loans(k, now)[n], room))
	l := n.lent[k].lower(part, n.serial+1, now)
	l.part, l.until = part, now.Add(lenderTTL)
	n.lent[k] = l
}

// handleResponse records a neighbor's demand and the loans that it has granted.
func (s *Limiter) handleResponse(id gallery.NodeID, said peer.Shares, sent time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.neighbors[id]
	if n == nil {
		return
	}
	now := s.o.Clock.Now()
	s.recordMessage(n, said, now)
	if said.Parts == nil || !n.fresh(said.Parts, now) {
		return
	}
	n.held, n.until = map[pace.Key]int{}, sent.Add(borrowerTTL)
	for k := range s.rates {
		n.held[k] = min(max(0, said.Parts.Lent[string(k)]), peer.Millionths)
	}
}

// recordMessage records a neighbor's demand, and releases the reductions that it has acknowledged. s.mu is held.
func (s *Limiter) recordMessage(n *neighbor, said peer.Shares, now time.Time) {
	n.at = now
	n.wants = nil
	if said.Parts == nil {
		return
	}
	n.wants = said.Parts.Wants
	if said.Parts.Seen <= s.serialBase() || said.Parts.Seen > n.serial {
		return // it acknowledges no message from this process
	}
	n.unknownLoansUntil = time.Time{}
	for k, l := range n.lent {
		if l.announced <= said.Parts.Seen {
			l.previous = 0
			l.previousUntil = time.Time{}
			n.lent[k] = l
		}
	}
}

// serialBase is below all serials of this process, and above those of its predecessors.
func (s *Limiter) serialBase() uint64 { return uint64(s.startedAt.UnixMicro()) }

// fresh reports whether a message is newer than the last one, and records its serial. After lenderTTL without a fresh
// message, any serial is accepted, since the neighbor may have restarted.
func (n *neighbor) fresh(p *peer.Parts, now time.Time) bool {
	if p.Serial <= n.seen && now.Sub(n.taken) < lenderTTL {
		return false
	}
	n.seen = p.Serial
	n.taken = now
	return true
}

// message builds the next message to a neighbor. s.mu is held.
func (s *Limiter) message(n *neighbor, now time.Time) *peer.Parts {
	n.serial++
	out := &peer.Parts{Wants: map[string]int{}, Lent: map[string]int{}, Serial: n.serial, Seen: n.seen}
	for k, u := range s.uses {
		out.Wants[string(k)] = u.want
	}
	for k := range s.rates {
		if l := n.lent[k]; l.part > 0 && now.Before(l.until) {
			out.Lent[string(k)] = l.part
		}
	}
	return out
}
