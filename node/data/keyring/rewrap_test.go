package keyring

import (
	"context"
	"errors"
	"testing"

	"loggia/gallery"
	"loggia/testing/harness/bubble"
)

func TestFetchWaitsForALaggingState(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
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
