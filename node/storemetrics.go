package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"loggia/fsm/state"
	"loggia/gallery"
)

// These metrics cover all regions, because a region whose nodes are down cannot report on itself.
var (
	descStoreAvailable = desc("store_available", "Whether a node serves the store and can read it.", "region", "store")
	descStoreDraining  = desc("store_draining", "Whether the store is draining.", "region", "store")
	descStoreRepairs   = desc("store_repairs_queued", "Repositories with a repair queued by a read.", "region", "store")
	descStoreReplicas  = desc("store_replicas", "Replicas on the store: complete, pending, damaged or unavailable.",
		"region", "store", "state")
)

func storeMetrics(v *state.View, emit func(*prometheus.Desc, float64, ...string)) {
	for _, s := range v.Stores("") {
		region := string(s.Region)
		emit(descStoreAvailable, number(s.Readable()), region, s.Name)
		emit(descStoreDraining, number(s.Draining), region, s.Name)
		queued := 0.0
		for _, r := range v.RepositoriesOfStore(s.ID) {
			queued += number(r.RepairQueued())
		}
		emit(descStoreRepairs, queued, region, s.Name)
		counts := map[string]float64{"complete": 0, "pending": 0, "damaged": 0, "unavailable": 0}
		for _, r := range v.ReplicasOfStore(s.ID) {
			switch {
			case !s.Readable():
				counts["unavailable"]++
			case r.Reason == gallery.ReasonDamaged:
				counts["damaged"]++
			case r.Whole():
				counts["complete"]++
			default:
				counts["pending"]++
			}
		}
		for name, n := range counts {
			emit(descStoreReplicas, n, region, s.Name, name)
		}
	}
}
