package replicate

import (
	"cmp"
	"slices"
	"time"
)

// Ordered is a Source with a position in the order of a large swarm. See DESIGN.md, "Large swarms".
type Ordered interface {
	// Order returns, for a Member, the Options.Order of its run, or 0 if it has not started. A complete source
	// returns 0 if it is the origin, and any other number if it is a later replica.
	Order() uint64
}

const (
	// coreSize is how many regions download from the origin and exchange pieces with each other.
	coreSize = 8
	// maxUpstream is how many regions a region outside the core downloads from.
	maxUpstream = 6
	// nearUpstream is how many of the upstream regions are chosen by lowest link cost, if costs are configured.
	nearUpstream = 2
	// coreTimeout is how long a core region waits for the rest of the core to start.
	coreTimeout = 2 * time.Second
	// fallbackStagger lengthens the timeout for upstream regions by this much per position in the swarm, so that
	// regions fall back to the origin one at a time.
	fallbackStagger = 5 * time.Second
)

// topology is this region's position in a large swarm. The dispatcher owns it.
type topology struct {
	large    bool     // the swarm has had more than coreSize regions
	forming  bool     // this region is in the core, and waits to learn the other core regions
	position int      // number of regions ahead of this one
	peers    []string // keys of the other core regions, or of the upstream regions

	lastChosen map[string]time.Time // when each source was last upstream, by key
	delivered  map[string]int64     // bytes from each upstream region since rotated
	rotated    time.Time            // when the slowest upstream region was last replaced
	supplied   time.Time            // when an upstream region last sent data, or no data was needed
}

// outer reports whether this region is outside the core.
func (t *topology) outer() bool { return t.position >= coreSize }

func orderOf(s Source) uint64 {
	if o, ok := s.(Ordered); ok {
		return o.Order()
	}
	return 0
}

func isMember(s Source) bool {
	_, ok := s.(Member)
	return ok
}

// largeSwarm reports whether the peers and this region together exceed the core.
func largeSwarm(sources []Source) bool {
	peers := 0
	for _, s := range sources {
		if isMember(s) {
			peers++
		}
	}
	return peers >= coreSize
}

// selectSources returns the sources that this region uses: all complete sources, and some of the peers. In a large
// swarm, these are the other core regions or the upstream regions. Otherwise they are all peers.
func (d *dispatcher) selectSources(all []Source) []Source {
	t, now := &d.topology, d.r.sourceSet.now()
	if !t.large {
		if d.r.o.Order == 0 || !largeSwarm(all) {
			return all
		}
		*t = topology{large: true, lastChosen: map[string]time.Time{}, delivered: map[string]int64{}, rotated: now}
	}

	var selected, ahead, started []Source
	finished := map[string]bool{} // by name, since a region may have several nodes
	for _, s := range all {
		switch {
		case !isMember(s):
			selected = append(selected, s)
			if orderOf(s) != 0 {
				ahead, finished[s.Name()] = append(ahead, s), true
			}
		case orderOf(s) != 0:
			started = append(started, s)
		}
	}
	pending := len(all) - len(selected) - len(started)

	slices.SortFunc(started, func(a, b Source) int { return cmp.Compare(orderOf(a), orderOf(b)) })
	earlier, _ := slices.BinarySearchFunc(started, d.r.o.Order, func(s Source, own uint64) int {
		return cmp.Compare(orderOf(s), own)
	})

	if !t.outer() {
		t.supplied = now
	}
	t.position = len(finished) + earlier
	t.forming = false
	if t.outer() {
		d.shuffle(ahead)
		d.chooseUpstream(append(ahead, started[:earlier]...), now)
	} else {
		others := coreSize - 1 - len(finished)
		t.forming = len(started) < others && pending > 0 && now.Sub(d.began) < coreTimeout
		t.peers = t.peers[:0]
		for _, s := range started[:min(others, len(started))] {
			t.peers = append(t.peers, keyOf(s))
		}
	}

	for _, s := range started {
		if slices.Contains(t.peers, keyOf(s)) {
			selected = append(selected, s)
		}
	}
	return selected
}

// shuffle puts sources in an order that is stable, and different in each region.
func (d *dispatcher) shuffle(sources []Source) {
	hashes := make(map[string]uint64, len(sources))
	for _, s := range sources {
		hashes[keyOf(s)] = weight(d.r.o.Region+"/"+keyOf(s), d.r.o.Disk.Root, Piece{})
	}
	slices.SortFunc(sources, func(a, b Source) int { return cmp.Compare(hashes[keyOf(a)], hashes[keyOf(b)]) })
}

// chooseUpstream keeps the upstream regions that work, and fills the free slots from the regions ahead. At intervals it
// also replaces the one that delivered least, so that a fast region does not stay behind slow ones.
func (d *dispatcher) chooseUpstream(ahead []Source, now time.Time) {
	t := &d.topology
	t.peers = slices.DeleteFunc(t.peers, func(key string) bool {
		return !slices.ContainsFunc(ahead, func(s Source) bool { return keyOf(s) == key }) || d.failing(key)
	})
	t.peers = t.peers[:min(len(t.peers), maxUpstream)]
	if now.Sub(t.rotated) >= 2*d.peerTimeout() {
		if len(t.peers) == maxUpstream {
			least := slices.MinFunc(t.peers, func(a, b string) int { return cmp.Compare(t.delivered[a], t.delivered[b]) })
			t.peers = slices.DeleteFunc(t.peers, func(key string) bool { return key == least })
		}
		t.rotated = now
		clear(t.delivered)
	}
	if len(t.peers) < maxUpstream {
		candidates := d.preferred(ahead)
		slices.SortStableFunc(candidates, func(a, b Source) int {
			return t.lastChosen[keyOf(a)].Compare(t.lastChosen[keyOf(b)])
		})
		for _, s := range candidates {
			if len(t.peers) < maxUpstream && !slices.Contains(t.peers, keyOf(s)) {
				t.peers = append(t.peers, keyOf(s))
			}
		}
	}
	for _, key := range t.peers {
		t.lastChosen[key] = now
	}
}

// preferred orders the regions ahead as candidates for upstream: the nearest, then those 1, 2, 4, ... positions ahead,
// then the rest. The nearest occur twice. The powers of 2 give every region about the same number of followers, and a
// short path from the core.
func (d *dispatcher) preferred(ahead []Source) []Source {
	var out []Source
	rest := slices.Clone(ahead)
	for step := 1; step <= len(ahead); step *= 2 {
		i := len(ahead) - step
		out, rest = append(out, ahead[i]), slices.Delete(rest, i, i+1)
	}
	d.shuffle(rest)
	out = append(out, rest...)
	nearest := slices.SortedStableFunc(slices.Values(out), func(a, b Source) int {
		return CompareDistance(linkCostOf(a), linkCostOf(b))
	})
	return slices.Concat(nearest[:min(nearUpstream, len(nearest))], out)
}

// failing reports whether the source with that key is excluded or unreachable.
func (d *dispatcher) failing(key string) bool {
	return slices.ContainsFunc(d.r.sourceSet.list(), func(s *sourceState) bool {
		return s.key == key && !s.gone && (!d.r.sourceSet.usable(s) || s.peer != nil && !s.peer.live())
	})
}

// markUpstream sets the upstream flag of every source after a refresh.
func (d *dispatcher) markUpstream() {
	for _, s := range d.r.sourceSet.list() {
		s.upstream.Store(d.topology.outer() && !s.gone && slices.Contains(d.topology.peers, s.key))
	}
	d.checkUpstream()
}

// checkUpstream sets run.relayed. A region outside the core downloads only from its upstream regions until they have
// supplied nothing for a timeout. It then falls back to any complete source.
func (d *dispatcher) checkUpstream() {
	t, now := &d.topology, d.r.sourceSet.now()
	if !t.outer() {
		d.r.relayed.Store(false)
		return
	}
	reachable := slices.ContainsFunc(d.r.sourceSet.list(), func(s *sourceState) bool {
		return s.upstream.Load() && d.r.sourceSet.usable(s) && s.responds()
	})
	timeout := minPeerTimeout
	if reachable {
		timeout = maxPeerTimeout + time.Duration(t.position-coreSize)*fallbackStagger
		if len(d.open) == 0 {
			t.supplied = now
		}
	}
	for f := range d.requests {
		d.countDelivered(f)
	}
	d.r.relayed.Store(now.Sub(t.supplied) < timeout)
}

// responds reports whether a peer responds to polls, or a complete source has ever sent a frame.
func (s *sourceState) responds() bool {
	if s.peer != nil {
		return s.peer.responded && s.peer.live()
	}
	_, rtt := s.speed.get()
	return rtt != 0
}

// countDelivered credits an upstream region with what a request has received since the last call.
func (d *dispatcher) countDelivered(f *request) {
	if n := f.bytes.Load() - f.counted; n > 0 && f.from.upstream.Load() {
		f.counted += n
		d.topology.delivered[f.from.key] += n
		d.topology.supplied = d.r.sourceSet.now()
	}
}

// splitUpstream divides complete sources into upstream regions and the others.
func splitUpstream(complete []*sourceState) (upstream, others []*sourceState) {
	for _, s := range complete {
		if s.upstream.Load() {
			upstream = append(upstream, s)
		} else {
			others = append(others, s)
		}
	}
	return upstream, others
}

// lacking returns the pieces that s may have and that another source did not deliver.
func (d *dispatcher) lacking(s *sourceState) []candidate {
	return slices.DeleteFunc(d.offered(s), func(c candidate) bool { return len(c.misses) == 0 })
}
