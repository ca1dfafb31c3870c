package status

import (
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

func TestAdviceCountsOnlyStoresWithSpace(t *testing.T) {
	s := state.New()
	tx := s.Begin(1, 1, time.Unix(0, 0))
	state.Put(tx, &gallery.Disk{ID: "d", Stored: 1000})
	for name, free := range map[string]int64{"holder": 0, "small": 1009, "large": 1010} {
		state.Put(tx, &gallery.Store{ID: gallery.StoreID(name), Name: name, Region: "a", Class: gallery.ClassStandard,
			State: gallery.StoreOK, Capacity: gallery.Capacity{Total: 2000, Free: free}})
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	region := &v1.RegionStatus{Region: "a", Replicas: []v1.Replica{{Disk: "d", Slot: 1, Store: "holder"}}}
	if got := usableStores(s.View(), region); len(got) != 2 || got[0].Name == "small" || got[1].Name == "small" {
		t.Errorf("got %+v", got)
	}
}
