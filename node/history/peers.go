package history

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	// contactInterval is the least time between two exchanges with an address. New connections trigger them, so a cluster
	// whose connections stay open has none.
	contactInterval = 10 * time.Second
	// sampledNonVoters limits the non-voters that a node asks at once.
	sampledNonVoters = 8
)

// contact is the latest exchange with an address.
type contact struct {
	began time.Time
	done  chan struct{}
	// These fields are guarded by Guard.mu.
	failed    bool
	responded bool // to this exchange or an earlier one
}

// contact starts an exchange with an address, unless one has begun since the given time.
func (g *Guard) contact(address string, since time.Time) *contact {
	g.mu.Lock()
	defer g.mu.Unlock()
	last := g.contacts[address]
	if last != nil && !last.began.Before(since) {
		return last
	}
	c := &contact{began: time.Now(), done: make(chan struct{}), responded: last != nil && last.responded}
	g.contacts[address] = c
	v := g.o.State.View()
	r := request{Generation: g.generation(), Nonce: rand.Text(), DialBack: !g.unique && !c.responded, Address: g.o.Address}
	r.Successor = g.successorOf(v)
	r.Leader = r.Successor != nil && !hasAddress(v, address)
	g.nonces[r.Nonce] = true
	g.spawnLocked(func() {
		defer close(c.done)
		out, err := g.o.ask(g.ctx, address, r)
		if err == nil {
			g.learn(address, out)
		} else {
			g.o.Log.Debug("could not compare histories", "address", address, "error", err)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.nonces, r.Nonce)
		g.unique = g.unique || out.Unique
		c.failed = err != nil
		c.responded = c.responded || err == nil
	})
	return c
}

// askInTurn has an exchange with a node of another generation that has dialed this one.
func (g *Guard) askInTurn(address string, isSuccessor bool) {
	known := hasAddress(g.o.State.View(), address) || slices.Contains(g.o.Seeds, address)
	g.mu.Lock()
	if isSuccessor && !known && g.contacts[address] == nil {
		g.invited[address] = true
	}
	g.mu.Unlock()
	g.contact(address, recently())
}

func (g *Guard) wasInvited(address string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.invited[address] && !hasAddress(g.o.State.View(), address)
}

func hasAddress(v *state.View, address string) bool {
	return slices.ContainsFunc(v.Nodes(""), func(n *gallery.Node) bool { return n.Address == address })
}

func recently() time.Time { return time.Now().Add(-contactInterval) }

func peerEvidence(address string, s stamp) *evidence {
	from := source{kind: fromPeer, name: address}
	return &evidence{source: from, stamp: s, reporter: "the node at " + address, proof: true, verdict: behind}
}

// learn acts on the response from an address. A node believes only the responses to its own requests, so a drill or a copy
// cannot stop it by dialing it.
func (g *Guard) learn(address string, r response) {
	v := g.o.State.View()
	self := v.Node(g.o.Self)
	if self == nil || r.Own {
		return
	}
	ownAddress := func(a string) bool { return a == g.o.Address || a == self.Address }
	member := v.Node(r.State.Node) != nil
	generation := v.Cluster().Generation
	earlier := r.State.Generation != 0 && r.State.Generation < generation
	g.mu.Lock()
	if !earlier {
		delete(g.rivals, address)
	}
	g.mu.Unlock()

	switch {
	case r.State.Generation == 0: // it has just joined
	case earlier:
		if own := g.successorOf(v); own != nil {
			g.learnOfOriginal(address, r, own)
		}
	case r.State.Node == g.o.Self && ownAddress(address):
		g.stopCopy(address)
	case r.Twin != "" && member && (ownAddress(r.Twin) || r.State.Index > v.Index()): // a lagging peer may know a former address
		g.stopCopy(r.Twin)
	case r.State.Generation > generation:
		if member || r.Removed {
			g.learnOfSuccessor(address, r, member)
		}
	case r.State.Node == g.o.Self:
	case r.Removed && g.standpoint(r.State, false).judgePeer(r.State) == behind:
		g.mu.Lock()
		defer g.mu.Unlock()
		g.stopRemovedLocked(address)
	case member:
		g.learnOfMember(address, r)
	}
}

// learnOfMember acts on the response of a member with this node's generation.
func (g *Guard) learnOfMember(address string, r response) {
	if r.Successor != nil {
		g.copyRecovery(r.Successor.Recovery)
	}
	e := peerEvidence(address, r.State)
	e.uptime = r.Uptime
	g.add(e)
}

func (g *Guard) voters() (ids []gallery.NodeID) {
	servers, _ := g.raft.Servers() // fails only during shutdown
	for _, s := range servers {
		if s.Voter {
			ids = append(ids, gallery.NodeID(s.ID))
		}
	}
	return ids
}

func (g *Guard) isVoter(id gallery.NodeID) bool { return slices.Contains(g.voters(), id) }

// sample returns the addresses of the other voters, and of some of the remaining members.
func (g *Guard) sample() []string {
	var voters, others []string
	for _, n := range g.o.State.View().Nodes("") {
		switch {
		case n.ID == g.o.Self:
		case g.isVoter(n.ID):
			voters = append(voters, n.Address)
		default:
			others = append(others, n.Address)
		}
	}
	return append(voters, pick(others)...)
}

// pick reorders addresses, and returns up to sampledNonVoters of them.
func pick(addresses []string) []string {
	mathrand.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	return addresses[:min(len(addresses), sampledNonVoters)]
}

func (g *Guard) askAtStart(ctx context.Context) {
	addresses := append(g.sample(), g.o.Address)
	if self := g.o.State.View().Node(g.o.Self); self != nil {
		addresses = append(addresses, self.Address)
	}
	if record := g.recordOf(g.generation()); record.NonVoter && record.HeldBy == nil && g.searching() {
		addresses = append(addresses, g.formerAddresses()...)
	}
	g.awaitContacts(ctx, addresses, recently())
}

// askPeriodically asks the nodes to which this one may open no other connection.
func (g *Guard) askPeriodically() {
	for {
		g.mu.Lock()
		addresses := g.forgetSilentLocked()
		g.mu.Unlock()
		if g.searching() {
			addresses = append(addresses, g.formerAddresses()...)
		}
		for _, address := range addresses {
			g.contact(address, recently())
		}
		if backoff.Sleep(g.ctx, contactInterval/2) != nil {
			return
		}
		g.askWithoutLeader()
	}
}

// askWithoutLeader asks the other nodes if this one has no leader, since that is how a removal looks to a node that has
// missed it. The seeds cover a cluster that has replaced all nodes that this one knows.
func (g *Guard) askWithoutLeader() {
	if _, _, known := g.raft.Leader(); known || g.o.State.View().Node(g.o.Self) == nil {
		return
	}
	for _, address := range append(g.sample(), g.o.Seeds...) {
		g.contact(address, recently())
	}
}

// Dial opens a connection to another node.
type Dial func(context.Context) (net.Conn, error)

// DialRaft compares histories with the node at an address while it opens a Raft connection. It returns the connection only
// if this node cannot overwrite what the other has applied.
func (g *Guard) DialRaft(ctx context.Context, address string, dial Dial) (net.Conn, error) {
	conn, err := g.dialAndAsk(ctx, address, dial, true)
	if err != nil {
		return nil, err
	}
	if err := g.raftRefusal(address); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// DialPeer opens a connection for requests. It compares histories only with voters, and waits for the result only until
// any has responded. A copy whose network comes up late therefore reports nothing in the name of its original.
func (g *Guard) DialPeer(ctx context.Context, id gallery.NodeID, address string, dial Dial) (net.Conn, error) {
	if err := g.wait(ctx, g.attached); err != nil {
		return nil, err
	}
	if !g.isVoter(id) {
		return dial(ctx)
	}
	g.mu.Lock()
	known := g.unique || g.contacts[address] != nil && g.contacts[address].responded
	g.mu.Unlock()
	return g.dialAndAsk(ctx, address, dial, !known)
}

func (g *Guard) dialAndAsk(ctx context.Context, address string, dial Dial, await bool) (net.Conn, error) {
	if err := g.wait(ctx, g.checked); err != nil {
		return nil, err
	}
	began := time.Now()
	c := g.contact(address, recently())
	conn, err := dial(ctx)
	if err != nil || !await {
		return conn, err
	}
	if !g.succeeded(c) { // the link may have been down when an earlier exchange began
		c = g.contact(address, began)
	}
	bounded, cancel := context.WithTimeout(ctx, 2*g.o.Timeout)
	defer cancel()
	_ = g.wait(bounded, c.done) // a missing response is no proof

	g.mu.Lock()
	stopped := g.stopped
	g.mu.Unlock()
	if stopped != nil {
		conn.Close()
		return nil, stopped
	}
	return conn, nil
}

func (g *Guard) succeeded(c *contact) bool {
	select {
	case <-c.done:
		g.mu.Lock()
		defer g.mu.Unlock()
		return !c.failed
	default:
		return false
	}
}

// raftRefusal returns an error if this node must not send Raft requests to an address. A log that lacks a committed entry
// can win an election only if other voters have forgotten that entry too. The node therefore leaves the election to a voter
// that has it, for as long as that voter responds.
func (g *Guard) raftRefusal(address string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	other := g.evidence[source{kind: fromPeer, name: address}]
	if g.rivals[address].Continues || other != nil && g.judgeLocked(other, false) == beside {
		return fmt.Errorf("the node at %s follows the leader of another generation of the cluster", address)
	}
	for _, e := range g.openLocked() {
		if e.kind != fromPeer || g.silentLocked(e.name) || !g.raft.Lacks(e.position()) {
			continue
		}
		votesHere := g.isVoter(e.Node) && !e.removed
		if e.name == address || votesHere && !g.raft.IsLeader() {
			return fmt.Errorf("this node's log lacks entry %d, which %s has applied", e.Index, e.reporter)
		}
	}
	return g.stopped
}

func (g *Guard) silentLocked(address string) bool {
	return g.contacts[address] != nil && g.contacts[address].failed
}

// AskVoters reports whether a voter has abandoned this node's history. The two then have different states, but it is
// the voter that must stop. silent lists the voters that did not respond, which may just have stopped for that reason.
func (g *Guard) AskVoters(ctx context.Context) (left bool, silent []gallery.NodeID) {
	contacts := map[*gallery.Node]*contact{}
	for _, n := range g.o.State.View().Nodes("") {
		if n.ID != g.o.Self && g.isVoter(n.ID) {
			contacts[n] = g.contact(n.Address, time.Now())
		}
	}
	for n, c := range contacts {
		_ = g.wait(ctx, c.done) // each exchange has a timeout, after which the voter's previous response counts
		if !g.succeeded(c) {
			silent = append(silent, n.ID)
		}
		g.mu.Lock()
		e := g.evidence[source{kind: fromPeer, name: n.Address}]
		left = left || e != nil && e.verdict == foreign
		g.mu.Unlock()
	}
	return left, silent
}

// relay passes the head of one of this node's stores on to all members, whose own stores may not show the lost changes.
// Each judges it for itself.
func (g *Guard) relay(e *evidence) {
	if e == nil || e.kind != fromStore {
		return
	}
	ctx, cancel := context.WithTimeout(g.ctx, g.o.Timeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, n := range g.o.State.View().Nodes("") {
		if n.ID != g.o.Self {
			calls.Go(func() { _, _ = g.o.ask(ctx, n.Address, request{Head: &e.stamp, Reporter: e.reporter}) })
		}
	}
	calls.Wait()
}
