package statuscmd

import (
	"fmt"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func TestAdviseCountsZoneRedundantReplicasThatShareStores(t *testing.T) {
	for stores, want := range map[int]string{3: "no throughput (2 of 3)", 6: "no throughput (1 of 3)", 9: ""} {
		region := v1.RegionStatus{Zones: 3}
		for i, slot := range gallery.SlotNumbers(gallery.StandardZRS, 3) {
			region.Replicas = append(region.Replicas,
				v1.Replica{Slot: slot, Store: fmt.Sprint(i % stores), State: string(gallery.ReplicaCompleted)})
		}
		got := strings.Join(advise(region, 60, 0).Advice, "; ")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("3 replicas on %d stores: advice %q, want %q", stores, got, want)
		}
	}
}
