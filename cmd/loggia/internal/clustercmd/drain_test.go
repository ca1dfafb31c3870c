package clustercmd

import (
	"slices"
	"testing"

	v1 "loggia/api/v1"
)

func TestDrainNamesTheStoresThatLackItsNodes(t *testing.T) {
	stores := []v1.StoreStatus{
		{Store: v1.Store{Name: "old", Draining: true}, Nodes: []string{"m", "n"}},
		{Store: v1.Store{Name: "shared"}, Nodes: []string{"m", "n", "o"}},
		{Store: v1.Store{Name: "own"}, Nodes: []string{"n"}},
		{Store: v1.Store{Name: "fast", Class: "premium"}, Nodes: []string{"n"}},
	}
	if got := partialReceivers(stores, "old"); !slices.Equal(got, []string{"own"}) {
		t.Errorf("got %q", got)
	}
}
