package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"loggia/gallery"
	"loggia/node/status"
)

var (
	descNodeInfo   = desc("node_info", "Always 1. The labels identify this node.", "region", "node_id", "version")
	descHasLeader  = desc("has_leader", "1 if this node knows a Raft leader, else 0.")
	descExpiryHeld = desc("expiry_held", "1 while retention and other expiry wait for an operator, else 0.")
	descIncomplete = desc("replicas_incomplete",
		"Incomplete replicas of this node's region: pending (queued or copying), failed or paused.", "region", "state")
	descFeedDigestsFailed = desc("feed_digests_failed", "Versions that feeds do not list because their digests could not be computed.")
	descMirrorsFailing    = desc("mirrors_failing", "Mirrors whose last check or import failed, or is overdue.")
	descStoreFull         = desc("store_full", "1 if the store has reached its reserve or its writes fail, else 0.", "region", "store")
	descStoreCapacity     = desc("store_capacity_bytes", "Size of the store. Absent if it is unknown.", "region", "store")
	descStoreUsed         = desc("store_used_bytes", "Size of the store minus its free space. Absent if it is unknown.",
		"region", "store")
)

// healthMetrics exports the gauges that monitoring/alerts.yml needs in addition to those of each component.
type healthMetrics struct {
	node    *Node
	version string
}

func (healthMetrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		descNodeInfo, descHasLeader, descExpiryHeld, descIncomplete, descStoreFull, descStoreCapacity, descStoreUsed,
		descFeedDigestsFailed, descMirrorsFailing,
	} {
		out <- d
	}
}

func (h healthMetrics) Collect(out chan<- prometheus.Metric) {
	emit := func(d *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	view, region := h.node.machine.View(), h.node.id.Region
	_, hasLeader := h.node.raft.Leader()
	emit(descHasLeader, number(hasLeader))
	emit(descExpiryHeld, number(view.ExpiryHold() != nil))
	emit(descFeedDigestsFailed, float64(len(view.FailedDigestsInFeeds())))
	emit(descMirrorsFailing, float64(len(status.MirrorProblems(view, h.node.clock.Now()))))
	emit(descNodeInfo, 1, string(region), string(h.node.id.Node), h.version)

	incomplete := map[string]float64{"pending": 0, "failed": 0, "paused": 0}
	for _, r := range view.ReplicasOfRegion(region) {
		switch {
		case r.Whole():
		case r.Paused != nil:
			incomplete["paused"]++
		case r.State == gallery.ReplicaFailed || r.Store == "":
			incomplete["failed"]++
		default:
			incomplete["pending"]++
		}
	}
	for state, count := range incomplete {
		emit(descIncomplete, count, string(region), state)
	}
	for _, s := range view.Stores("") {
		emit(descStoreFull, number(s.State == gallery.StoreFull), string(s.Region), s.Name)
		if s.Capacity.Total > 0 {
			emit(descStoreCapacity, float64(s.Capacity.Total), string(s.Region), s.Name)
			emit(descStoreUsed, float64(s.Capacity.Total-s.Capacity.Free), string(s.Region), s.Name)
		}
	}
}
