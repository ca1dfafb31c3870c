package status

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
)

// workers are nodes that each replicate the disk that has their name.
type workers struct {
	Peers
	polls atomic.Int64
	down  bool
}

func (w *workers) Live(_ context.Context, id gallery.NodeID) ([]peer.Live, error) {
	if w.polls.Add(1); w.down {
		return nil, gallery.ErrUnavailable
	}
	return []peer.Live{{Disk: gallery.DiskID(id), Slot: 1}}, nil
}

func (*workers) Reaches(gallery.NodeID) bool { return true }

func putTransfers(tx *state.Tx, n int) {
	for i := range n {
		name := fmt.Sprint("d", i)
		state.Put(tx, &gallery.Replica{Key: keyOf(name), Store: "s", Claim: &gallery.Claim{Epoch: uint64(i + 1), Node: gallery.NodeID(name)}})
	}
}

func TestWaitsOfSeveralNodes(t *testing.T) {
	v := stateWith(t, func(tx *state.Tx) {
		putTransfers(tx, 1)
		state.Put(tx, &gallery.Replica{Key: keyOf("waits")})
	})
	got := map[gallery.ReplicaKey]detail{}
	for _, w := range []Wait{
		{Key: Key{"waits", 1}, Tentative: true}, {Key: Key{"waits", 1}, Note: "why"}, {Key: Key{"waits", 1}, Tentative: true},
		{Key: Key{"d0", 1}, Note: "claimed since"}, {Key: Key{"removed", 1}},
	} {
		node := NewRegistry(nodetest.Clock(time.Now))
		node.SetWaits([]Wait{w})
		addWaits(got, v, "b", node.Live())
	}
	if len(got) != 1 || got[keyOf("waits")].Note != "why" {
		t.Errorf("%+v", got)
	}
}

func TestOnlyMissedPollsAgeATransfer(t *testing.T) {
	v := stateWith(t, func(tx *state.Tx) { putTransfers(tx, 100) })
	clock, nodes := now, &workers{}
	b := &Transfers{Peers: nodes, Nodes: nodes, Clock: nodetest.Clock(func() time.Time { return clock })}
	for range 100 {
		clock = clock.Add(100 * time.Millisecond)
		if live := b.live(t.Context(), v); len(live) != 100 || live[keyOf("d7")].age != 0 {
			t.Fatalf("%d transfers, one of them %v old", len(live), live[keyOf("d7")].age)
		}
	}
	if n := nodes.polls.Load(); n > 10*pollsPerSecond {
		t.Errorf("%d polls in 10 s", n)
	}
	clock, nodes.down = clock.Add(5*time.Second), true
	if age := b.live(t.Context(), v)[keyOf("d7")].age; age < 5*time.Second {
		t.Errorf("the report of a node that is down is %v old", age)
	}
}

func TestStatusOfOneVersionSeesTransfersThatShareItsLimit(t *testing.T) {
	row := &gallery.ImageVersion{Disks: []gallery.VersionDisk{{Disk: "d0"}}}
	for limited, want := range map[bool]int{false: 1, true: 3} {
		v := stateWith(t, func(tx *state.Tx) {
			if putTransfers(tx, 3); limited {
				state.Put(tx, &gallery.Limit{Key: gallery.LimitKey{To: "b"}, Rate: 1000})
			}
		})
		b := &Transfers{Peers: &workers{}, Nodes: &workers{}, Clock: nodetest.Clock(func() time.Time { return now })}
		if got := len(b.liveOf(t.Context(), v, row)); got != want {
			t.Errorf("limited: %v: %d transfers, want %d", limited, got, want)
		}
	}
}
