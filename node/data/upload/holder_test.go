package upload

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
	"loggia/node/raftclient"
)

// laggingNode is node "self" with a session of upload "u". It learns of a change to the upload at its next barrier.
type laggingNode struct {
	*Uploads
	now      time.Time
	pending  *gallery.Upload
	barriers int
}

func uploadAt(node gallery.NodeID, st gallery.UploadState) *gallery.Upload {
	return &gallery.Upload{ID: "u", Region: "west", State: st, Claim: gallery.Claim{Node: node}}
}

func newLaggingNode(t *testing.T, otherRegion gallery.RegionName) *laggingNode {
	n, s, index := &laggingNode{now: time.Unix(1e9, 0)}, state.New(), uint64(0)
	apply := func(row *gallery.Upload) {
		index++
		tx := s.Begin(index, 1, n.now)
		state.Put(tx, &gallery.Node{ID: "self", Region: "west"})
		state.Put(tx, &gallery.Node{ID: "other", Region: otherRegion})
		state.Put(tx, row)
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
	}
	apply(uploadAt("self", gallery.UploadOpen))
	n.Uploads = New(Options{Self: "self", Region: "west", State: nodetest.State(s.View), Clock: nodetest.Clock(func() time.Time { return n.now }),
		Reads: nodetest.Barrier(func(context.Context) error {
			if n.barriers++; n.pending != nil {
				apply(n.pending)
			}
			return nil
		})})
	session, err := n.await(t.Context(), "u", n.now)
	if err != nil {
		t.Fatal(err)
	}
	n.leave(session)
	return n
}

func TestSupersededSessionTakesNoData(t *testing.T) {
	n := newLaggingNode(t, "west")
	for range 20 {
		n.Confirm(t.Context(), "u")
		n.now = n.now.Add(confirmAfter / 2)
	}
	if _, other := n.Holder("u"); other || n.barriers != 1 {
		t.Fatalf("a steady stream: held by another node %v, %d barriers; want false and 1", other, n.barriers)
	}
	n.pending, n.now = uploadAt("other", gallery.UploadOpen), n.now.Add(confirmAfter)
	n.Confirm(t.Context(), "u")
	if node, _ := n.Holder("u"); node != "other" {
		t.Errorf("after a takeover, the holder is %q", node)
	}
	if err := n.use(t.Context(), "u", func(*session) error { return nil }); !errors.Is(err, gallery.ErrElsewhere) {
		t.Errorf("using the superseded session: %v, want ErrElsewhere", err)
	}
}

func TestSupersededSessionsAreClosed(t *testing.T) {
	for row, want := range map[*gallery.Upload]int{
		uploadAt("self", gallery.UploadOpen):      1,
		uploadAt("other", gallery.UploadOpen):     0,
		uploadAt("self", gallery.UploadAbandoned): 0,
	} {
		n := newLaggingNode(t, "west")
		n.pending = row
		n.Confirm(t.Context(), "u")
		n.Confirm(t.Context(), strings.Repeat("unknown", 100))
		if len(n.requested) != 1 {
			t.Errorf("%d uploads are remembered, want only the one that exists", len(n.requested))
		}
		n.now = n.now.Add(sweepInterval)
		n.closeSuperseded()
		n.closing.Wait()
		if n.Active() != want || len(n.requested) != 0 {
			t.Errorf("%s at %s: %d sessions and %d remembered uploads, want %d and 0",
				row.State, row.Claim.Node, n.Active(), len(n.requested), want)
		}
	}
}

func TestOnlyNodeOfRegionNeedsNoBarrier(t *testing.T) {
	n := newLaggingNode(t, "east")
	if n.Confirm(t.Context(), "u"); n.barriers != 0 {
		t.Errorf("%d barriers", n.barriers)
	}
}

type leaderlessReads struct{}

func (leaderlessReads) Barrier(_ context.Context, consistency string) (time.Duration, bool, error) {
	if consistency == raftclient.Strong {
		return 0, false, gallery.ErrNoLeader
	}
	return time.Minute, true, nil
}

func TestNodeWithoutLeaderLeavesUnknownUploadsToOthers(t *testing.T) {
	const unknown = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
	n := newLaggingNode(t, "west")
	n.o.Reads = leaderlessReads{}
	if err := n.Confirm(t.Context(), "u"); err != nil {
		t.Errorf("its own upload: %v", err)
	}
	if err := n.Confirm(t.Context(), unknown); !errors.Is(err, gallery.ErrNoLeader) {
		t.Errorf("another node's upload: %v, want ErrNoLeader", err)
	}
	if _, err := n.Open(t.Context(), v1.UploadRequest{ID: unknown}); !errors.Is(err, gallery.ErrNoLeader) {
		t.Errorf("a new upload: %v, want ErrNoLeader", err)
	}
}
