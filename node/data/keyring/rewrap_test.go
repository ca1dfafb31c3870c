package keyring

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestFetchWaitsForALaggingState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var domain gallery.Domain
		refusals := 3
		k := &Keyring{o: Options{Peers: laggingPeer{refusals: &refusals}}}
		if key, err := k.fetchFrom(t.Context(), "peer", domain, func() bool { return false }); string(key) != "key" {
			t.Errorf("the peer catches up: got %q, %v", key, err)
		}
		refusals = 3
		_, err := k.fetchFrom(t.Context(), "peer", domain, func() bool { return refusals == 1 })
		if !errors.Is(err, gallery.ErrForbidden) || refusals != 1 {
			t.Errorf("this node catches up: got %v with %d refusals left", err, refusals)
		}
	})
}

// laggingPeer refuses a number of requests before it exports a key.
type laggingPeer struct {
	Peers
	refusals *int
}

func (p laggingPeer) DataKey(context.Context, gallery.NodeID, gallery.Domain) ([]byte, error) {
	if *p.refusals--; *p.refusals >= 0 {
		return nil, gallery.ErrForbidden
	}
	return []byte("key"), nil
}

type allBut gallery.NodeID

func (silent allBut) Reaches(id gallery.NodeID) bool { return id != gallery.NodeID(silent) }

func TestSilentNodesAreAskedLast(t *testing.T) {
	state, wrapped := memservice.New(t).Machine, gallery.WrappedKey{Ciphertext: "key"}
	set := &gallery.EncryptionSet{Keys: []gallery.RegionKey{{Region: "north", Wrapped: wrapped}, {Region: "south", Wrapped: wrapped}}}
	for _, key := range set.Keys {
		silent := state.View().Nodes(key.Region)[0].ID
		k := &Keyring{o: Options{Region: "west", State: state, Nodes: allBut(silent)}}
		if got := k.holders(set); len(got) != 2 || got[1].ID != silent {
			t.Errorf("with a silent node in %s: %v", key.Region, got)
		}
	}
}
