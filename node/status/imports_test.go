package status

import (
	"context"
	"slices"
	"testing"
	"time"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
)

// importingNodes is a region in which the node "busy" runs the imports of its registry, and "dead" is dead.
type importingNodes struct {
	t    *testing.T
	busy *Registry
	down bool
}

func (n *importingNodes) Reaches(id gallery.NodeID) bool { return id != "dead" }

func (n *importingNodes) Live(_ context.Context, id gallery.NodeID) ([]peer.Live, error) {
	switch {
	case id == "dead" || id == "elsewhere":
		n.t.Errorf("node %s is polled", id)
	case n.down:
		return nil, gallery.ErrUnavailable
	case id == "busy":
		return n.busy.Live(), nil
	}
	return nil, nil
}

func TestImportOnAnotherNode(t *testing.T) {
	v := stateWith(t, func(tx *state.Tx) {
		for id, region := range map[gallery.NodeID]gallery.RegionName{"a-idle": "b", "busy": "b", "dead": "b", "elsewhere": "c"} {
			state.Put(tx, &gallery.Node{ID: id, Region: region})
		}
	})
	row := &gallery.ImageVersion{Location: "b", Imports: []gallery.DiskImport{
		{LUN: gallery.LUNOS, Import: gallery.Import{ID: "os"}},
		{LUN: 1, Import: gallery.Import{ID: "failed", Reason: gallery.ReasonSourceMissing}}}}
	at := now
	clock := nodetest.Clock(func() time.Time { return at })
	nodes := &importingNodes{t: t, busy: NewRegistry(clock)}
	transfers := &Transfers{Peers: nodes, Nodes: nodes, Clock: clock}
	expect := func(want v1.ImportStatus) {
		t.Helper()
		want.LUN, want.Region = gallery.LUNOS, "b"
		transfers.liveOf(t.Context(), v, row)
		if got := transfers.imports(v, row); !slices.Equal(got, []v1.ImportStatus{want}) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}

	nodes.busy.BeginImport("of another version").Set(v1.ImportStoring, 1, 2)
	expect(v1.ImportStatus{Step: v1.ImportUnreported})
	running := nodes.busy.BeginImport("os")
	expect(v1.ImportStatus{Step: v1.ImportQueued})
	running.Set(v1.ImportDownloading, 100, 1000)
	at = at.Add(2 * time.Second)
	running.Set(v1.ImportDownloading, 300, 1000)
	expect(v1.ImportStatus{Step: v1.ImportDownloading, Done: 300, Total: 1000, Rate: 100, ETA: 7})
	if all, _ := nodes.busy.All(); len(all) > 0 {
		t.Errorf("an import counts as a replication: %+v", all)
	}

	at = at.Add(time.Minute)
	expect(v1.ImportStatus{Step: v1.ImportDownloading, Done: 300, Total: 1000}) // stalled
	running.Retrying("reset")
	expect(v1.ImportStatus{Step: v1.ImportRetrying, LastError: "reset"})
	running.Set(v1.ImportStoring, 500, 4000)
	expect(v1.ImportStatus{Step: v1.ImportStoring, Done: 500, Total: 4000})

	nodes.down = true
	at = at.Add(importReportLifetime + time.Second)
	expect(v1.ImportStatus{Step: v1.ImportUnreported})
}
