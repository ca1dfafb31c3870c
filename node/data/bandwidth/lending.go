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

// Each node of a region has an even share of its limits, and lends what it does not use to those that could use more. Who borrows asks again each
// second, and stops using a loan that was not granted again for some; who lends counts it as given for longer. So whatever is lost on the way, and
// whoever is cut off, all together never have more than the limit, and who hears nobody has its even share.
const (
	// borrowerTTL is how long a loan can be used, from the question on; it may be noticed a tick later.
	borrowerTTL = 3 * time.Second
	// lenderTTL is how long a loan counts as given, from the answer on.
	lenderTTL = borrowerTTL + 2*tick
	// reserveDivisor is the part of its even share that a node never lends: with it it begins, until it has its loans back, a round trip later.
	reserveDivisor = 100
)

// lent is what a neighbour may use of this node's even share.
type lent struct {
	part  int
	until time.Time // when part has run out for certain
	// previous is what it had before, as long as it may not know that it is less now.
	previous      int
	previousUntil time.Time
	announced     uint64 // the serial with which it is told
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

// lower returns the loan with a part that is not larger; the neighbour is told with a serial.
func (l lent) lower(part int, serial uint64, now time.Time) lent {
	if n := l.owed(now); n > part {
		if l.until.After(l.previousUntil) {
			l.previousUntil = l.until
		}
		l.previous, l.announced = n, serial
	}
	l.part = min(l.part, part)
	return l
}

// owed is what a neighbour may use of this node's even share; mu is held.
func (s *Steering) owed(n *neighbor, k pace.Key, now time.Time) int {
	if now.Before(n.unknownLoansUntil) {
		return max(n.lent[k].owed(now), (s.evenShare()-s.evenShare()/reserveDivisor)/len(s.neighbors))
	}
	return n.lent[k].owed(now)
}

// loans divides what this node can spare of a limit among its neighbours; mu is held.
func (s *Steering) loans(k pace.Key, now time.Time) map[*neighbor]int {
	evenShare := s.evenShare()
	needs := map[*neighbor]int{}
	for _, n := range s.neighbors {
		if now.Sub(n.at) >= lenderTTL {
			continue
		}
		if n.wants == nil { // of an older release: it takes what is not in use
			return nil
		}
		if need := min(n.wants[string(k)], peer.Millionths) - evenShare; need > 0 {
			needs[n] = need
		}
	}
	return maxMinShare(evenShare-max(evenShare/reserveDivisor, min(s.uses[k].want, evenShare)), needs)
}

// maxMinShare gives everybody the same, and nobody more than it needs.
func maxMinShare[K comparable](all int, needs map[K]int) map[K]int {
	out := map[K]int{}
	order := slices.SortedFunc(maps.Keys(needs), func(a, b K) int { return cmp.Compare(needs[a], needs[b]) })
	for i, n := range order {
		each := all / (len(order) - i)
		if needs[n] > each { // and so do those after it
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

// buildRequest is what this node says when it asks a neighbour: what it wants, and what it takes back.
func (s *Steering) buildRequest(id gallery.NodeID) peer.Shares {
	active := s.active()
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.neighbors[id]
	if n == nil {
		return peer.Shares{Active: active}
	}
	now := s.o.Now()
	for k := range s.rates {
		if part := s.loans(k, now)[n]; part < n.lent[k].part {
			n.lent[k] = n.lent[k].lower(part, n.serial+1, now)
		}
	}
	return peer.Shares{Active: active, Parts: s.message(n, now)}
}

// handleRequest notes what a neighbour asked, and grants it loans.
func (s *Steering) handleRequest(id gallery.NodeID, said peer.Shares) *peer.Parts {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.neighbors[id]
	if n == nil {
		return nil
	}
	now := s.o.Now()
	if s.recordMessage(n, said, now); said.Parts == nil {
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

// grant lends a neighbour what it may have of a limit now; mu is held.
func (s *Steering) grant(n *neighbor, k pace.Key, now time.Time) {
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

// handleResponse takes in what a neighbour says to a question.
func (s *Steering) handleResponse(id gallery.NodeID, said peer.Shares, asked time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.neighbors[id]
	if n == nil {
		return
	}
	now := s.o.Now()
	if s.recordMessage(n, said, now); said.Parts == nil || !n.fresh(said.Parts, now) {
		return
	}
	n.held, n.until = map[pace.Key]int{}, asked.Add(borrowerTTL)
	for k := range s.rates {
		n.held[k] = min(max(0, said.Parts.Lent[string(k)]), peer.Millionths)
	}
}

// recordMessage takes in what a neighbour wants, and what it knows of its loans; mu is held.
func (s *Steering) recordMessage(n *neighbor, said peer.Shares, now time.Time) {
	n.at, n.wants = now, nil
	if said.Parts == nil {
		return
	}
	if n.wants = said.Parts.Wants; n.wants == nil {
		n.wants = map[string]int{}
	}
	if said.Parts.Seen <= s.serialBase() || said.Parts.Seen > n.serial {
		return // nothing that this process said
	}
	n.unknownLoansUntil = time.Time{}
	for k, l := range n.lent {
		if l.announced <= said.Parts.Seen {
			l.previous, l.previousUntil = 0, time.Time{}
			n.lent[k] = l
		}
	}
}

// serialBase is less than the serials of this process, and larger than those of the ones before.
func (s *Steering) serialBase() uint64 { return uint64(s.startedAt.UnixMicro()) }

// fresh says whether what a neighbour lends is news, and remembers it. One that was silent for long may count anew.
func (n *neighbor) fresh(p *peer.Parts, now time.Time) bool {
	if p.Serial <= n.seen && now.Sub(n.taken) < lenderTTL {
		return false
	}
	n.seen, n.taken = p.Serial, now
	return true
}

// message returns what a neighbour is told; mu is held.
func (s *Steering) message(n *neighbor, now time.Time) *peer.Parts {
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
