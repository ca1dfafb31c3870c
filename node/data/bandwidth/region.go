package bandwidth

import (
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/pace"
)

// neighbor is another node of the region, as this one knows it.
type neighbor struct {
	at    time.Time      // when it last said something
	wants map[string]int // millionths of each limit that it could use; nil: it says nothing of that, and nobody lends anything

	// What this node lends it.
	lent              map[pace.Key]lent
	serial            uint64
	unknownLoansUntil time.Time // until then it may have what this process knows nothing of, as it was lent before its begin

	// What it lends this node.
	held  map[pace.Key]int
	until time.Time // when that runs out
	seen  uint64
	taken time.Time // when seen was
}

// syncNeighbors keeps the neighbours those of the state; mu is held.
func (s *Steering) syncNeighbors(v *state.View) {
	is := map[gallery.NodeID]bool{}
	for _, n := range v.Nodes(s.o.Region) {
		if is[n.ID] = n.ID != s.o.Self; is[n.ID] && s.neighbors[n.ID] == nil {
			s.neighbors[n.ID] = &neighbor{lent: map[pace.Key]lent{}, serial: s.serialBase(), unknownLoansUntil: s.startedAt.Add(lenderTTL)}
		}
	}
	for id := range s.neighbors {
		if !is[id] {
			delete(s.neighbors, id)
		}
	}
}

// evenShare is what each node of the region has of its limits.
func (s *Steering) evenShare() int { return peer.Millionths / (1 + len(s.neighbors)) }

// allowance is what this node may use of one of the region's limits now, in millionths: its even share, less what it has lent, and what it has borrowed. mu is held.
//
//	the sum over all nodes of the region <= peer.Millionths
func (s *Steering) allowance(k pace.Key) int {
	now := s.o.Now()
	n := s.evenShare()
	for _, o := range s.neighbors {
		n -= s.owed(o, k, now)
		if now.Before(o.until) {
			n += o.held[k]
		}
	}
	return max(0, n)
}

// use is what this node makes of one of the region's limits.
type use struct {
	sum       float64 // of the pacer, when it was last looked at
	at        time.Time
	rate      float64 // bytes per second; it rises at once and falls by halves
	allowance int     // that it had then
	want      int     // what it could use, in millionths

	limit int64     // of which these are
	since time.Time // when its use began
}

// What a node, or a source, could use is half again of what it uses; one that uses most of what it has could use anything. The first times the second is more than one,
// or a node that has just what it wants would want anything.
const (
	headroom   = 1.5
	saturation = 0.8
)

// updateDemand looks at what this node uses of the region's limits. One that comes into use wants anything, at first.
func (s *Steering) updateDemand() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, used := s.o.Now(), s.pacer.Used()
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

// A use that has just begun, or whose limit has changed, is no measure of what a node could use: connections are new. But one that is next to nothing, and for
// which nothing waits, is a glance at a tree, by a node that leaves the copy to another one.
const (
	warmUp        = 3 * time.Second
	negligibleUse = peer.Millionths / 20
)

// next is the use after some time.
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

// warmingUp says whether this node has just begun to use one of the region's limits.
func (s *Steering) warmingUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.uses {
		if s.o.Now().Sub(u.since) < warmUp {
			return true
		}
	}
	return false
}

// active returns the shared limits that this node uses.
func (s *Steering) active() []string {
	out := []string{}
	for k, u := range s.pacer.Used() {
		if u.Active && shared(k) {
			out = append(out, string(k))
		}
	}
	return out
}

// Heard notes what another node says, and returns what this one says to it.
func (s *Steering) Heard(from gallery.NodeID, said peer.Shares) peer.Shares {
	if said.Sharers != nil {
		s.recordReceiver(from, said.Sharers.Valid(), 0)
	}
	if n := s.o.State().Node(from); n == nil || n.Region != s.o.Region || from == s.o.Self {
		return peer.Shares{}
	}
	s.updateDemand()
	out := peer.Shares{Active: s.active(), Parts: s.handleRequest(from, said)}
	s.apply()
	return out
}
