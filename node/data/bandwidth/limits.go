package bandwidth

import (
	"maps"
	"strings"
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/pace"
)

// The keys of limits in the pacer. The limits of regions and region pairs are divided among the region's nodes.
const (
	nodeOut   pace.Key = "node out"
	nodeIn    pace.Key = "node in"
	regionOut pace.Key = "region out"
	regionIn  pace.Key = "region in"

	pairPrefix = "to region "
)

func pairTo(r gallery.RegionName) pace.Key { return pace.Key(pairPrefix + r) }
func arriveAt(n gallery.NodeID) pace.Key   { return pace.Key("to node " + n) }

// shared reports whether a limit is divided among the region's nodes.
func shared(k pace.Key) bool {
	return k == regionOut || k == regionIn || strings.HasPrefix(string(k), pairPrefix)
}

// apply recomputes this node's limits. It reads the cluster state under the lock, so an older state never overwrites a
// newer one.
func (s *Limiter) apply() {
	s.mu.Lock()
	defer s.mu.Unlock()

	v := s.o.State.View()
	limits := map[pace.Key]int64{}
	s.syncNeighbors(v)
	maps.DeleteFunc(s.sharers, func(id gallery.NodeID, n sharer) bool { return n.open == 0 && v.Node(id) == nil })
	clear(s.rates)

	part := func(k pace.Key, r gallery.Rate) {
		s.rates[k] = int64(r)
		limits[k] = int64(float64(r) * float64(s.allowance(k)) / peer.Millionths)
	}
	for _, l := range v.Limits() {
		switch k := l.Key; {
		case k.From == s.o.Region && k.To != "":
			part(pairTo(k.To), l.Rate)
		case k.From == s.o.Region:
			part(regionOut, l.Rate)
		case k.To == s.o.Region && k.From == "":
			part(regionIn, l.Rate)
		case k.FromNode == s.o.Self:
			limits[nodeOut] = int64(l.Rate)
		case k.ToNode == s.o.Self:
			limits[nodeIn] = int64(l.Rate)
		case k.ToNode != "" && k.FromNode == "" || k.To != "" && k.From == "":
			s.addReceiverLimits(v, l, limits)
		}
	}

	s.inflow = limits[nodeIn]
	if l := limits[regionIn]; l > 0 && (s.inflow == 0 || l < s.inflow) {
		s.inflow = l
	}
	s.pacer.Set(limits)
}

// addReceiverLimits adds this node's part of an inbound limit for each affected node that is downloading from it.
func (s *Limiter) addReceiverLimits(v *state.View, l *gallery.Limit, limits map[pace.Key]int64) {
	for id, n := range s.sharers {
		if n.open == 0 {
			continue
		}
		node := v.Node(id)
		if id != l.Key.ToNode && (node == nil || node.Region != l.Key.To || l.Key.To == "") {
			continue
		}
		rate := n.Of(int64(l.Rate))
		if l.Key.ToNode != "" {
			rate = int64(l.Rate) * int64(n.Part) / peer.Whole
		}
		if old, ok := limits[arriveAt(id)]; !ok || rate < old {
			limits[arriveAt(id)] = rate
		}
	}
}

// ExtraStallTimeout returns the time to add to a source's stall timeout, because bandwidth limits may delay its frames.
func (s *Limiter) ExtraStallTimeout() time.Duration {
	smallest := gallery.Rate(0)
	for _, l := range s.o.State.View().Limits() {
		if k := l.Key; k.To != "" && k.To != s.o.Region || k.ToNode != "" && k.ToNode != s.o.Self {
			continue
		}
		if smallest == 0 || l.Rate < smallest {
			smallest = l.Rate
		}
	}
	if smallest == 0 {
		return 0
	}
	return time.Duration(float64(maxQueuedBytes) / float64(smallest) * float64(time.Second))
}

// maxQueuedBytes estimates the bytes that can be ahead of a frame under one limit: all streams of a few transfers.
const maxQueuedBytes = 64 << 20
