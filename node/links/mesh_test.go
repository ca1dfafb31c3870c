package links

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
)

// mesh runs the pings and the handover of several nodes in virtual time. A node is a letter: capitals are voters, and W is
// a witness. The first one leads.
type mesh struct {
	t *testing.T

	mu               sync.Mutex
	members          []Member
	tables           map[gallery.NodeID]*Table
	stop             map[gallery.NodeID]func()
	silent           string // links such as "AB"; * is any node
	declining        gallery.NodeID
	leaders          string // in order
	pings, exchanges int
}

func inMesh(t *testing.T, names string, test func(*mesh)) {
	synctest.Test(t, func(t *testing.T) {
		m := &mesh{t: t, tables: map[gallery.NodeID]*Table{}, stop: map[gallery.NodeID]func(){}, leaders: names[:1]}
		for _, name := range names {
			m.members = append(m.members, Member{ID: gallery.NodeID(name), Voter: name < 'a', Witness: name == 'W'})
		}
		phases := rand.New(rand.NewPCG(1, 1))
		for _, member := range m.members {
			m.start(member.ID)
			<-time.After(time.Duration(phases.Int64N(int64(time.Second))))
		}
		<-time.After(time.Minute)
		test(m)
	})
}

func (m *mesh) with(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// silence sets the links that fail, and lets time pass.
func (m *mesh) silence(links string, d time.Duration) {
	m.with(func() { m.silent = links })
	<-time.After(d)
}

func (m *mesh) expectLeaders(want string) {
	m.t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.leaders != want {
		m.t.Errorf("the leaders were %s, want %s", m.leaders, want)
	}
}

func (m *mesh) start(id gallery.NodeID) {
	n := &meshNode{mesh: m, id: id}
	table := New(id, n)
	m.with(func() { m.tables[id] = table })
	ctx, cancel := context.WithCancel(m.t.Context())
	var loops sync.WaitGroup
	m.stop[id] = func() { cancel(); loops.Wait() }
	m.t.Cleanup(m.stop[id])
	loops.Go(func() { _ = Pinger{Table: table, Cluster: n, Peers: n}.Run(ctx) })
	loops.Go(func() {
		h := Handover{Table: table, Raft: n, Log: slog.New(slog.DiscardHandler)}
		for ; ctx.Err() == nil; <-time.After(time.Second) {
			if n.View().Leader == id {
				term, end := context.WithCancel(ctx)
				n.endTerm = end
				_ = h.Lead(term)
			}
		}
	})
}

type meshNode struct {
	*mesh
	id      gallery.NodeID
	endTerm func()
}

func (n *meshNode) Alive(id gallery.NodeID) bool { return id != "dead" }

func (n *meshNode) isSilent(to gallery.NodeID) bool {
	has := func(link gallery.NodeID) bool { return strings.Contains(n.silent, string(link)) }
	return has(n.id+to) || has("*"+to) || has(n.id+"*")
}

func (n *meshNode) View() (v View) {
	n.with(func() {
		v = View{Members: n.members, Leader: gallery.NodeID(n.leaders[len(n.leaders)-1:]), Declines: n.declining == n.id}
		for _, m := range n.members {
			if v.Leader == n.id && n.isSilent(m.ID) {
				v.Unresponsive = append(v.Unresponsive, m.ID)
			}
		}
	})
	return v
}

func (n *meshNode) HandOver(_ context.Context, to gallery.NodeID) error {
	n.with(func() { n.leaders += string(to) })
	n.endTerm()
	return nil
}

const meshRTT = 40 * time.Millisecond

func (n *meshNode) call(ctx context.Context, to gallery.NodeID, counter *int) (table *Table, err error) {
	var silent bool
	n.with(func() { *counter++; table, silent = n.tables[to], n.isSilent(to) })
	if silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	<-time.After(meshRTT)
	return table, nil
}

func (n *meshNode) Ping(ctx context.Context, to gallery.NodeID) (pong peer.Pong, _ time.Duration, _ error) {
	table, err := n.call(ctx, to, &n.pings)
	if table != nil {
		pong.Cursor = table.Cursor()
	}
	return pong, meshRTT, err
}

func (n *meshNode) ExchangeLinks(ctx context.Context, to gallery.NodeID, in peer.LinkExchange) (peer.LinkExchange, error) {
	table, err := n.call(ctx, to, &n.exchanges)
	if table == nil {
		return peer.LinkExchange{}, err
	}
	return table.Exchange(n.id, in), nil
}
