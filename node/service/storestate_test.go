package service_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/service"
	"loggia/testing/harness/memservice"
)

// nodesAre gives every node the same state in gossip and the same link.
type nodesAre struct {
	service.Consensus
	shown   string
	reached bool
}

func (n nodesAre) Shown(gallery.NodeID) string { return n.shown }
func (n nodesAre) Reaches(gallery.NodeID) bool { return n.reached }

func TestStoreOfARestartingNodeIsUnreachableButKeepsItsState(t *testing.T) {
	c := memservice.New(t)
	v := c.Machine.View()
	c.Apply(&command.StoresServed{Node: v.Nodes("south")[0].ID, Stores: []gallery.StoreID{v.StoreNamed("south", "main").ID}})
	for nodes, want := range map[nodesAre]bool{
		{shown: "alive"}:                  false, // only the link from this node is down
		{shown: "unknown", reached: true}: false, // gossip has just started
		{shown: "dead"}:                   true,
	} {
		store, err := service.New(service.Options{State: c.Machine, Cluster: nodes}).Cluster.Store(c.Operator, "south", "main")
		if err != nil || store.Unreachable != want || store.State != "ok" {
			t.Errorf("%+v: got %+v, %v", nodes, store, err)
		}
	}
}
