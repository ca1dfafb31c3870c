package bandwidth

import (
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/pace"
)

// neighbor is the known state of another node in the region.
type neighbor struct {
	at    time.Time      // time of its last message
	wants map[string]int // its demand per limit, in millionths

	// Loans from this node to the neighbor.
	lent              map[pace.Key]lent
	serial            uint64
	unknownLoansUntil time.Time // until then it may hold loans from before this process started

	// Loans from the neighbor to this node.
	held  map[pace.Key]int
	until time.Time // when they expire
	seen  uint64
	taken time.Time // when seen was last updated
}

// syncNeighbors makes the neighbors match the cluster state. s.mu is held.
func (s *Limiter) syncNeighbors(v *state.View) {
	is := map[gallery.NodeID]bool{}
	for _, n := range v.Nodes(s.o.Region) {
		is[n.ID] = n.ID != s.o.Self
		if is[n.ID] && s.neighbors[n.ID] == nil {
			s.neighbors[n.ID] = &neighbor{lent: map[pace.Key]lent{}, serial: s.serialBase(), unknownLoansUntil: s.startedAt.Add(lenderTTL)}
		}
	}
	for id := range s.neighbors {
		if !is[id] {
			delete(s.neighbors, id)
		}
	}
}

// evenShare returns each node's share of the region's limits, in millionths.
func (s *Limiter) evenShare() int { return peer.Millionths / (1 + len(s.neighbors)) }

// allowance returns how much of a region's limit this node may use now, in millionths: its even share, minus what it has
// lent, plus what it has borrowed. The sum over the region's nodes never exceeds peer.Millionths. s.mu is held.
func (s *Limiter) allowance(k pace.Key) int {
	now := s.o.Clock.Now()
	n := s.evenShare()
	for _, o := range s.neighbors {
		n -= s.owed(o, k, now)
		if now.Before(o.until) {
			n += o.held[k]
		}
	}
	return max(0, n)
}

// use is this node's usage of one of the region's limits.
type use struct {
	sum       float64 // the pacer's total at the last measurement
	at        time.Time
	rate      float64 // bytes per second; rises immediately, and at most halves per measurement
	allowance int     // at the last measurement
	want      int     // demand, in millionths

	limit int64     // the limit in bytes per second
	since time.Time // when this period of use began
}

// The demand of a node or source is headroom times its usage. If it uses at least the fraction saturation of its
// allowance, its demand is unlimited. headroom * saturation must exceed 1, or a node that gets exactly its demand would
// count as saturated.
const (
	headroom   = 1.5
	saturation = 0.8
)

// updateDemand measures this node's usage of the region's limits. Demand for a newly used limit starts as unlimited.
func (s *Limiter) updateDemand() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.o.Clock.Now()
	used := s.pacer.Used()
	for k := range s.uses {
		if !used[k].Active {
			delete(s.uses, k)
		}
	}
	for k, limit := range s.rates {
		if u := used[k]; u.Active {
			s.uses[k] = s.uses[k].next(u, s.allowance(k), limit, now)
		}
	}
}

// For warmUp after a transfer starts or its limit changes, usage understates demand because the connections are new.
// Demand is then unlimited, unless usage is below negligibleUse and nothing is waiting. That is typical of a node that
// only peeked at a tree and left the replication to another node.
const (
	warmUp        = 3 * time.Second
	negligibleUse = peer.Millionths / 20
)

// next returns the usage after a new measurement.
func (u use) next(p pace.Use, allowance int, limit int64, now time.Time) use {
	dt := now.Sub(u.at)
	switch {
	case u.at.IsZero() || dt < 0 || p.Sum < u.sum || p.Waits && limit != u.limit:
		return use{sum: p.Sum, at: now, allowance: allowance, want: peer.Millionths, limit: limit, since: now}
	case dt < measureInterval:
		return u
	}
	rate := max((p.Sum-u.sum)/dt.Seconds(), u.rate/2)
	part := rate / float64(limit) * peer.Millionths
	want := headroom * part
	if part >= saturation*float64(min(allowance, u.allowance)) || (p.Waits || part >= negligibleUse) && now.Sub(u.since) < warmUp {
		want = peer.Millionths
	}
	return use{sum: p.Sum, at: now, rate: rate, allowance: allowance, want: int(want), limit: limit, since: u.since}
}

// warmingUp reports whether this node began to use one of the region's limits within warmUp.
func (s *Limiter) warmingUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.uses {
		if s.o.Clock.Now().Sub(u.since) < warmUp {
			return true
		}
	}
	return false
}

// active returns the shared limits that this node uses.
func (s *Limiter) active() []string {
	out := []string{}
	for k, u := range s.pacer.Used() {
		if u.Active && shared(k) {
			out = append(out, string(k))
		}
	}
	return out
}

// Heard processes a message from another node and returns the response.
func (s *Limiter) Heard(from gallery.NodeID, said peer.Shares) peer.Shares {
	if said.Sharers != nil {
		s.recordReceiver(from, said.Sharers.Valid(), 0)
	}
	if n := s.o.State.View().Node(from); n == nil || n.Region != s.o.Region || from == s.o.Self {
		return peer.Shares{}
	}
	s.updateDemand()
	out := peer.Shares{Active: s.active(), Parts: s.handleRequest(from, said)}
	s.apply()
	return out
}
