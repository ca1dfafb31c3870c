package status

import (
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// sight is what a node sees of its cluster and of its store "own".
type sight struct{ leader, otherNode, open, failing bool }

func (s sight) Leader() (gallery.NodeID, bool) { return "other", s.leader }
func (s sight) Missing(gallery.NodeID) bool    { return !s.otherNode }
func (s sight) Has(id gallery.StoreID) bool    { return s.open && id == "own" }

func (s sight) Access(gallery.StoreID) gallery.StoreAccess {
	own := gallery.StoreAccess{Node: "self"}
	if s.failing {
		own.Reads.Cause = gallery.CauseFailing
	}
	return own
}

func TestWithoutALeaderStoresAreAsTheNodeSeesThem(t *testing.T) {
	recorded := state.New()
	tx := recorded.Begin(1, 1, time.Now())
	state.Put(tx, &gallery.Node{ID: "self", Region: "a", Address: "a:1"})
	state.Put(tx, &gallery.Node{ID: "other", Region: "b", Address: "b:1"})
	state.Put(tx, &gallery.Store{ID: "own", Region: "a", Name: "main", State: gallery.StoreOK, Nodes: []gallery.NodeID{"self"}})
	state.Put(tx, &gallery.Store{ID: "far", Region: "b", Name: "main", State: gallery.StoreOK, Nodes: []gallery.NodeID{"other"}})
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	v := recorded.View()
	for s, want := range map[sight][2]bool{
		{leader: true}:                {true, true},
		{open: true}:                  {true, false},
		{otherNode: true}:             {false, true},
		{open: true, failing: true}:   {false, false},
		{open: true, otherNode: true}: {true, true},
	} {
		seen := (&ObservedState{Self: "self", Raft: s, Nodes: s, Stores: s}).correct(v)
		if got := [2]bool{seen.Store("own").Readable(), seen.Stores("b")[0].Readable()}; got != want {
			t.Errorf("%+v: readable are %v, want %v", s, got, want)
		}
	}
	if !v.Store("far").Readable() {
		t.Error("the state itself has changed")
	}
}
