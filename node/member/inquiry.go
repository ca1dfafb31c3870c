package member

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/node/links"
)

const (
	inquiryInterval = 2500 * time.Millisecond
	inquiryTimeout  = 5 * time.Second
	// linkDelay is how long both ends of a link must have run while it was down. After a restart, the table takes that
	// long to show the node's links as up again.
	linkDelay = 15 * time.Second
	// maxGap is the longest time between two signs of life in which a node is taken to have kept running.
	maxGap = 12 * time.Second
	// silentRounds is how many rounds without a sign of life make a node missing. They are counted and not timed, because
	// a process that was paused has not listened.
	silentRounds = 8

	// These limit the hails and the questions of one round.
	maxHails       = 16
	askedVoters    = 3
	askedNonVoters = 2
)

// Inquiry tells a failed link from a stopped node, which look the same in the table of links. Gossip cannot do that: it
// calls a crashed node alive for 30 seconds to some minutes. So while a link is down, the inquiry collects signs of life
// of both ends, by hails and from other nodes. It sends nothing while all links work.
//
// The zero value is ready for use, and is safe for concurrent use.
type Inquiry struct {
	mu    sync.Mutex
	links map[links.Ends]outage
	nodes map[gallery.NodeID]signs // of the ends of those links
}

// outage is a link that the table shows as down.
type outage struct {
	noticed time.Time
	failed  bool // both ends have been seen to run meanwhile
}

// signs are the signs of life of a node.
type signs struct {
	first, last time.Time // of the latest series without a gap or a restart
	started     int64     // gossip.Meta.Started
	quiet       int       // rounds since the last one
	checked     time.Time // the time of the last round
}

// add returns the signs after a round. heard is the latest sign of life that the round knows of.
func (s signs) add(heard time.Time, started int64) signs {
	s.checked = time.Now()
	s.quiet++
	if started != s.started {
		s.started = started
		s.first = time.Now()
		s.quiet = 1
	}
	if heard.Sub(s.last) < time.Second || time.Since(heard) > 2*maxGap { // the reports of one sign differ by their delay
		return s
	}
	if heard.Sub(s.last) > maxGap && heard.After(s.first) {
		s.first = heard
	}
	s.last = heard
	s.quiet = 0
	return s
}

// ranThrough reports whether the node still runs, and has run for linkDelay since some time.
func (s signs) ranThrough(since time.Time) bool {
	ran := min(s.last.Sub(since), s.last.Sub(s.first))
	return ran >= linkDelay && s.quiet <= 1
}

// isSilent reports whether nobody has heard of a node whose links are down.
func (r Roster) isSilent(id gallery.NodeID) bool {
	r.Inquiry.mu.Lock()
	s := r.Inquiry.nodes[id]
	r.Inquiry.mu.Unlock()
	return s.quiet >= silentRounds && s.started != 0 && r.Links.LastHeard(id).Before(s.checked)
}

// LinkFailed reports whether a link is down although both of its ends run. It is false for the links of a node that has
// stopped or has just returned.
func (r Roster) LinkFailed(from, to gallery.NodeID) bool {
	r.Inquiry.mu.Lock()
	failed := r.Inquiry.links[links.Ends{From: from, To: to}].failed
	r.Inquiry.mu.Unlock()
	return failed && r.Links.Link(from, to).State == links.Down
}

// FailedLinks returns the links for which LinkFailed is true, in a stable order.
func (r Roster) FailedLinks() []links.Ends {
	return slices.DeleteFunc(r.Links.Failures(), func(l links.Ends) bool { return !r.LinkFailed(l.From, l.To) })
}

// Inquire keeps r.Inquiry current until ctx ends.
func (r Roster) Inquire(ctx context.Context, peers links.Peers) error {
	ticker := time.NewTicker(inquiryInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.inquireOnce(ctx, peers)
		case <-ctx.Done():
			return nil
		}
	}
}

func (r Roster) inquireOnce(ctx context.Context, peers links.Peers) {
	// A node that gossip has lost is missing anyway.
	down := slices.DeleteFunc(r.Links.Failures(), func(l links.Ends) bool { return !r.inGossip(l.From) || !r.inGossip(l.To) })
	heard := map[gallery.NodeID]time.Time{}
	for _, l := range down {
		heard[l.From] = r.Links.LastHeard(l.From)
		heard[l.To] = r.Links.LastHeard(l.To)
	}
	sought := slices.Sorted(maps.Keys(heard))
	r.hail(sought)

	// Other nodes are asked only about those that have not answered the last hails.
	sought = slices.DeleteFunc(sought, func(id gallery.NodeID) bool { return time.Since(heard[id]) < 2*inquiryInterval })
	for _, answer := range r.askOthers(ctx, peers, sought) {
		for id, at := range answer {
			if at.After(heard[id]) {
				heard[id] = at
			}
		}
	}
	r.judge(down, heard)
}

// hail hails some of the nodes that this one has not heard of lately.
func (r Roster) hail(nodes []gallery.NodeID) {
	recent := func(id gallery.NodeID) bool { return time.Since(r.Links.LastHeard(id)) < inquiryInterval/2 }
	due := slices.DeleteFunc(slices.Clone(nodes), recent)
	rand.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
	for _, id := range due[:min(len(due), maxHails)] {
		r.Gossip.Hail(string(id))
	}
}

// askOthers asks some other nodes when they last heard of the sought ones.
func (r Roster) askOthers(ctx context.Context, peers links.Peers, sought []gallery.NodeID) []map[gallery.NodeID]time.Time {
	if len(sought) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, inquiryTimeout)
	defer cancel()
	asked := r.informants(sought)
	answers := make([]map[gallery.NodeID]time.Time, len(asked))
	var requests sync.WaitGroup
	for i, via := range asked {
		requests.Go(func() { answers[i] = r.Links.HeardBy(ctx, peers, via, sought) })
	}
	requests.Wait()
	return answers
}

// informants returns the nodes to ask: voters, which every node pings, and non-voters, in case no voter has a link to a
// sought node. They stay the same from round to round, because each answers with the result of its last hails.
func (r Roster) informants(sought []gallery.NodeID) (ids []gallery.NodeID) {
	nodes := r.State.View().Nodes("")
	after := 1 + slices.IndexFunc(nodes, func(n *gallery.Node) bool { return n.ID == r.Self })
	left := map[bool]int{true: askedVoters, false: askedNonVoters}
	for _, n := range slices.Concat(nodes[after:], nodes[:after]) {
		wanted := left[n.Seat.Votes()] > 0 && n.ID != r.Self
		if wanted && r.Reaches(n.ID) && !r.isDoubted(n.ID, sought) {
			left[n.Seat.Votes()]--
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// isDoubted reports whether a node is sought, and has not responded to this one lately.
func (r Roster) isDoubted(id gallery.NodeID, sought []gallery.NodeID) bool {
	return slices.Contains(sought, id) && r.Links.Link(r.Self, id).State != links.Up
}

// judge ends a round. heard has the latest sign of life of both ends of each link that is down.
func (r Roster) judge(down []links.Ends, heard map[gallery.NodeID]time.Time) {
	q := r.Inquiry
	q.mu.Lock()
	defer q.mu.Unlock()
	nodes := map[gallery.NodeID]signs{}
	for id := range heard {
		nodes[id] = q.nodes[id].add(heard[id], r.Gossip.Member(string(id)).Meta.Started)
	}
	remains := func(id gallery.NodeID) bool { return nodes[id].quiet < silentRounds }

	outages := map[links.Ends]outage{}
	for _, l := range down {
		o, known := q.links[l]
		if !known {
			o.noticed = time.Now()
		}
		proven := nodes[l.From].ranThrough(o.noticed) && nodes[l.To].ranThrough(o.noticed)
		o.failed = (proven || o.failed) && remains(l.From) && remains(l.To) // a few lost hails do not end it
		outages[l] = o
	}
	q.nodes = nodes
	q.links = outages
}

// Exchange answers another node's exchange of links, including its question when this node last heard of some others.
// It hails those, so that the next answer is current.
func (r Roster) Exchange(from gallery.NodeID, in peer.LinkExchange) peer.LinkExchange {
	out := r.Links.Exchange(from, in)
	if len(in.Sought) == 0 {
		return out
	}
	out.Heard = map[gallery.NodeID]time.Duration{}
	for _, id := range in.Sought {
		if at := r.Links.LastHeard(id); !at.IsZero() {
			out.Heard[id] = time.Since(at)
		}
	}
	r.hail(in.Sought)
	return out
}
