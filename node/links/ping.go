package links

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
)

const (
	pingInterval    = 5 * time.Second
	minPingTimeout  = 5 * time.Second
	exchangeTimeout = 15 * time.Second
	// maxRechecks limits the pings per interval over links that are neither watched nor suspected.
	maxRechecks = 8
	// askedForLeader is how many non-voters a node without a leader pings, to learn whether they have one.
	askedForLeader = 3
	// failureMemory is how long a link between non-voters stays down after the last real request has failed.
	failureMemory = time.Hour
	// rttLifetime is how old the round-trip time of a link in use may get.
	rttLifetime = 10 * time.Minute
)

// Member is a node of the cluster.
type Member struct {
	ID      gallery.NodeID
	Voter   bool // in the Raft configuration
	Witness bool
	Removed bool // it is only in the Raft configuration
}

// View is the cluster as this node sees it.
type View struct {
	Members      []Member
	Leader       gallery.NodeID   // empty if none is known
	Unresponsive []gallery.NodeID // to the heartbeats of this node, as the leader
	Declines     bool             // this node has recently failed as the leader
}

// Cluster describes the members and their roles.
type Cluster interface {
	View() View
}

// Peers sends requests to other nodes. *peer.Client implements it.
type Peers interface {
	Ping(context.Context, gallery.NodeID) (peer.Pong, time.Duration, error)
	ExchangeLinks(context.Context, gallery.NodeID, peer.LinkExchange) (peer.LinkExchange, error)
}

// Pinger keeps a Table current, and shares it. Every node pings the voters, which also keeps a connection to the next
// leader open. Other links are pinged only for a reason, so an idle cluster has no traffic between non-voters.
//
// The caller of a ping both sends its row and fetches those of others. A node thus stays informed if it can only
// connect, or only be connected to.
type Pinger struct {
	Table   *Table
	Cluster Cluster
	Peers   Peers
	RTT     time.Duration // the worst round trip between voters
}

// Run pings until ctx ends. No ping waits for another.
func (p Pinger) Run(ctx context.Context) error {
	var pings sync.WaitGroup
	defer pings.Wait()
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	p.Table.plan(p.Cluster.View())
	for {
		for _, id := range p.Table.takeDue() {
			pings.Go(func() { p.ping(ctx, id) })
		}
		select {
		case <-ticker.C:
			p.Table.plan(p.Cluster.View())
		case <-p.Table.wake:
		case <-ctx.Done():
			return nil
		}
	}
}

func (p Pinger) ping(ctx context.Context, id gallery.NodeID) {
	t := p.Table
	defer t.update(id, func(l *ownLink) {
		l.pinging = false
		t.publishLocked()
		if l.due {
			t.wakePinger()
		}
	})
	began := time.Now()
	bounded, cancel := context.WithTimeout(ctx, max(minPingTimeout, 10*p.RTT))
	defer cancel()
	pong, rtt, err := p.Peers.Ping(bounded, id)
	if err != nil {
		if ctx.Err() == nil {
			t.FailedSince(id, began, err)
		}
		return
	}
	t.Succeeded(id, rtt)

	request, needed := t.notePong(id, pong)
	if !needed {
		return
	}
	bounded, cancel = context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	if response, err := p.Peers.ExchangeLinks(bounded, id, request); err == nil { // the next ping tries again
		t.update(id, func(l *ownLink) {
			l.cursor, l.sent = response.Cursor, request.Rows[0].Version
			t.mergeLocked(response.Rows)
		})
	}
}

// notePong records the response to a ping. It returns the request for an exchange if either node has news.
func (t *Table) notePong(id gallery.NodeID, pong peer.Pong) (request peer.LinkExchange, needed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.ownLocked(id)
	l.pong = pong
	if pong.Cursor == 0 {
		if r := t.rows[id]; len(r.links) > 0 { // the node was downgraded, and can no longer correct its row
			t.storeLocked(id, row{version: r.version + 1})
		}
		return request, false
	}
	t.publishLocked()
	own := t.rows[t.self]
	if !l.watched || l.cursor == pong.Cursor && l.sent == own.version {
		return request, false
	}
	return peer.LinkExchange{Cursor: l.cursor, Rows: []peer.LinkRow{own.encode(t.self)}}, true
}

// plan chooses the links to ping in this interval, and forgets the nodes that have left.
func (t *Table) plan(v View) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.declines = v.Declines
	votes := slices.ContainsFunc(v.Members, func(m Member) bool { return m.ID == t.self && m.Voter })
	// A voter that reaches a node that the leader misses may take over. It must first show that it reaches the others.
	contends := votes && slices.ContainsFunc(v.Members, func(m Member) bool {
		return t.betweenLocked(v.Leader, m.ID).down() && t.betweenLocked(t.self, m.ID).up()
	})
	var rechecks, dead []*ownLink
	asked := 0
	for _, m := range v.Members {
		if m.ID == t.self {
			continue
		}
		l := t.ownLocked(m.ID)
		stranded := t.betweenLocked(v.Leader, m.ID).down() || slices.Contains(v.Unresponsive, m.ID)
		troubled := stranded || l.State == Down || l.recovering(maxHoldDown)
		l.watched = m.Voter || contends || votes && troubled
		switch {
		case l.watched:
			l.due = true
		case v.Leader == "" && asked < askedForLeader && t.gossip.Alive(m.ID):
			l.due = true
			asked++
		case l.pinging:
		case l.State == Down && time.Since(l.Since) > failureMemory && time.Since(l.needed) > failureMemory:
			l.Link = Link{}
			t.notifyLocked()
		case l.State == Down && !t.gossip.Alive(m.ID):
			dead = append(dead, l)
		case l.State == Down, l.current().State == Up && time.Since(l.pinged) > rttLifetime:
			rechecks = append(rechecks, l)
		}
	}
	oldestFirst := func(a, b *ownLink) int { return a.pinged.Compare(b.pinged) }
	slices.SortStableFunc(rechecks, oldestFirst)
	slices.SortStableFunc(dead, oldestFirst)
	rechecks = append(rechecks, dead...) // they must not delay the link of a node that has returned
	for _, l := range rechecks[:min(len(rechecks), maxRechecks)] {
		l.due = true
	}
	t.forgetLocked(v.Members)
	t.publishLocked() // a real request can end an outage, and a sole voter may then have nobody to ping
}

// forgetLocked drops what concerns former members. A node that has just joined keeps its row, which may arrive first.
func (t *Table) forgetLocked(members []Member) {
	if !slices.Equal(members, t.members) {
		before := t.isMember
		t.members, t.isMember = members, map[gallery.NodeID]bool{t.self: true}
		for _, m := range members {
			t.isMember[m.ID] = true
		}
		maps.DeleteFunc(t.rows, func(id gallery.NodeID, _ row) bool { return before[id] && !t.isMember[id] })
	}
	maps.DeleteFunc(t.own, func(id gallery.NodeID, l *ownLink) bool { return !t.isMember[id] && !l.pinging })
}

// takeDue returns the nodes to ping now.
func (t *Table) takeDue() (ids []gallery.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, l := range t.own {
		if l.due && !l.pinging {
			l.due, l.pinging = false, true
			l.pinged = time.Now()
			ids = append(ids, id)
		}
	}
	return ids
}

// Suspect has a link pinged, at most once per interval.
func (t *Table) Suspect(to gallery.NodeID) {
	t.update(to, func(l *ownLink) {
		if !l.pinging { // otherwise it may be the ping that is overdue
			l.needed = time.Now()
			t.suspectLocked(l)
		}
	})
}

func (t *Table) suspectLocked(l *ownLink) {
	if time.Since(l.pinged) >= pingInterval {
		l.due = true
		t.wakePinger()
	}
}

func (t *Table) wakePinger() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// PeerWithLeader returns a node that responds to this one, and has just said that it knows a leader.
func (t *Table) PeerWithLeader() (gallery.NodeID, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(t.own)) {
		l := t.own[id]
		hasLeader := l.pong.Cursor != 0 && !l.pong.NoLeader
		if hasLeader && l.State == Up && time.Since(l.pinged) < idleTimeout {
			return id, true
		}
	}
	return "", false
}
