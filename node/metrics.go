package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/logqueue"
	"loggia/node/status"
)

func (n *Node) registerMetrics(p *parts) {
	n.metrics.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		machineHealth{node: n, backups: p.backups},
		prometheus.CollectorFunc(n.collectCertificateExpiry),
		directReadBytes(n.peers.DirectBytes),
		droppedLogLines(),
		&gauges{node: n, region: n.id.Region, data: p.region},
		linkMetrics{n},
		n.fleet,
		n.monitor,
	)
	n.metrics.MustRegister(p.region.reader.Collectors()...)
}

// gauges exports metrics that are computed from the cluster state at each scrape.
type gauges struct {
	node   *Node
	region gallery.RegionName
	data   *regional
}

var (
	descLeading  = desc("leader", "1 if this node is the Raft leader, else 0.")
	descCurrent  = desc("caught_up", "1 once this node has caught up with the cluster after startup.")
	descApplied  = desc("applied_index", "Raft index of the last applied command.")
	descStateAge = desc("state_age_seconds", "Time since a leader last confirmed that this node's state is current.")
	descReplicas = desc("replicas", "Replicas of this node's region by state.", "state")
	descStore    = desc("store_free_bytes", "Free bytes in each store of this region that reports its capacity.", "store", "state")
	descUploads  = desc("uploads_open", "Uploads open on this node.")
	descBytes    = desc("transfer_left_bytes", "Compressed bytes remaining in active replications.", "source")
	descRate     = desc("transfer_bytes_per_second", "Throughput of active replications.", "source")
)

var (
	descStored  = desc("collection_stored_bytes", "Bytes in the store at the last garbage collection.", "store")
	descLive    = desc("collection_live_bytes", "Referenced bytes in the store at the last garbage collection.", "store")
	descGarbage = desc("collection_condemned_bytes", "Bytes marked for deletion and not yet deleted.", "store")
	descHeld    = desc("collection_stopped", "Repositories whose last garbage collection aborted, by reason.", "store", "reason")
	descOff     = desc("collection_off", "1 if garbage collection is disabled, else 0.")
)

var (
	descFound   = desc("check_findings", "Problems found by the latest scrub passes, by kind.", "store", "kind")
	descChecked = desc("check_last_timestamp_seconds",
		"End of the last scrub pass on the least recently scrubbed repository (0: never).", "store")
	descRead        = desc("check_round_timestamp_seconds", "End of the last full scrub cycle of the store (0: never).", "store")
	descRepairs     = desc("check_repairs", "Replicas repaired by scrubs in this region.", "store")
	descScrubFailed = desc("check_failed", "Repositories whose last scrub pass failed or left damage unrepaired.", "store")
)

// checks exports the results of the region's scrubs.
func (g *gauges) checks(v *state.View, emit func(*prometheus.Desc, float64, ...string)) {
	for _, s := range v.Stores(g.region) {
		var found gallery.CheckCounts
		var repairs int64
		last := time.Time{}
		whole := time.Time{}
		failed := 0

		for i, k := range v.RepositoryKeys(s.ID) {
			var c gallery.Check
			if x := v.Repository(k).Checked; x != nil {
				c = *x
			}
			if i == 0 || c.Ended.Before(last) {
				last = c.Ended
			}
			if i == 0 || c.Whole.Before(whole) {
				whole = c.Whole
			}
			found = found.Add(c.Found)
			repairs = repairs + c.Repairs
			if c.Message != "" {
				failed++
			}
		}

		emit(descChecked, seconds(last), s.Name)
		emit(descRead, seconds(whole), s.Name)
		emit(descRepairs, float64(repairs), s.Name)
		emit(descScrubFailed, float64(failed), s.Name)
		for kind, n := range map[string]int64{"lost": found.Lost, "damaged": found.Damaged, "unindexed": found.Unindexed,
			"unknown": found.Unknown, "orphaned": found.Orphaned} {
			emit(descFound, float64(n), s.Name, kind)
		}
	}
}

// seconds converts a time to the Unix seconds that Prometheus expects.
func seconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.Unix())
}

// collections exports the state of garbage collection.
func (g *gauges) collections(v *state.View, emit func(*prometheus.Desc, float64, ...string)) {
	if c := v.Cluster(); c != nil {
		emit(descOff, number(c.CollectionOff))
	}
	for _, s := range v.Stores(g.region) {
		var stored, live, garbage int64
		stopped := map[gallery.CollectionReason]int{}
		for _, r := range v.RepositoriesOfStore(s.ID) {
			if r.Last == nil {
				continue
			}
			stored = stored + r.Last.Bytes
			live = live + r.Last.Live
			if r.Condemned != nil {
				garbage += r.Last.GarbageBytes
			}
			if r.Last.State == gallery.CollectionStopped {
				stopped[r.Last.Reason]++
			}
		}
		emit(descStored, float64(stored), s.Name)
		emit(descLive, float64(live), s.Name)
		emit(descGarbage, float64(garbage), s.Name)
		for why, n := range stopped {
			emit(descHeld, float64(n), s.Name, string(why))
		}
	}
}

// directReadBytes counts the bytes that were read directly from other regions' stores.
func directReadBytes(bytes func() int64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_frames_linked_bytes_total",
		Help: "Bytes that this node read directly from other regions' stores with presigned URLs."},
		func() float64 { return float64(bytes()) })
}

func droppedLogLines() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_log_lines_dropped_total",
		Help: "Lines of the server log that were dropped because its reader had stalled or ended."},
		func() float64 { return float64(logqueue.Dropped()) })
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("loggia_"+name, help, labels, nil)
}

func (g *gauges) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descLeading, descCurrent, descApplied, descReplicas, descStore, descUploads, descBytes, descRate,
		descStored, descLive, descGarbage, descHeld, descOff, descFound, descChecked, descRead, descRepairs, descScrubFailed,
		descStoreAvailable, descStoreDraining, descStoreRepairs, descStoreReplicas, descStoreFull, descStoreCapacity, descStoreUsed,
		descNodeInfo, descHasLeader, descExpiryHeld, descIncomplete, descFeedDigestsFailed, descMirrorsFailing, descDataFaults,
		descStateAge} {
		ch <- d
	}
}

func (g *gauges) Collect(ch chan<- prometheus.Metric) {
	emit := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}

	v := g.node.machine.View()
	emit(descLeading, number(g.node.raft.IsLeader()))
	emit(descCurrent, number(g.node.reads.CaughtUp()))
	emit(descApplied, float64(v.Index()))
	emit(descStateAge, g.node.reads.Age().Seconds())
	emit(descUploads, float64(g.data.uploads.Active()))

	states := map[gallery.ReplicaState]int{gallery.ReplicaUnknown: 0, gallery.ReplicaReplicating: 0,
		gallery.ReplicaCompleted: 0, gallery.ReplicaFailed: 0, gallery.ReplicaRetiring: 0}
	for _, r := range v.ReplicasOfRegion(g.region) {
		if reason, _ := v.ReplicaFault(r); reason != "" {
			states[gallery.ReplicaFailed]++
		} else {
			states[r.State]++
		}
	}
	for s, n := range states {
		emit(descReplicas, float64(n), string(s))
	}

	for _, s := range v.Stores(g.region) {
		condition, _ := s.Condition()
		emit(descStore, float64(s.Capacity.Free), s.Name, string(condition))
	}

	g.collections(v, emit)
	g.checks(v, emit)
	g.health(v, emit)
	storeMetrics(v, emit)

	left := map[string]int64{}
	rate := map[string]float64{}
	all, _ := g.data.live.All()
	for _, d := range all {
		left[d.Source] += d.Left()
		rate[d.Source] += d.Rate
	}
	for source := range left {
		emit(descBytes, float64(left[source]), source)
		emit(descRate, rate[source], source)
	}
}

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

var (
	descNodeInfo   = desc("node_info", "Always 1. The labels identify this node.", "region", "node_id", "version")
	descHasLeader  = desc("has_leader", "1 if this node knows a Raft leader, else 0.")
	descExpiryHeld = desc("expiry_held", "1 while retention and other expiry wait for an operator, else 0.")
	descIncomplete = desc("replicas_incomplete",
		"Incomplete replicas of this node's region: pending (queued or copying), failed or paused.", "region", "state")
	descFeedDigestsFailed = desc("feed_digests_failed", "Versions that feeds do not list because their digests could not be computed.")
	descMirrorsFailing    = desc("mirrors_failing", "Mirrors whose last check or import failed, or is overdue.")
	descDataFaults        = desc("version_fault", "1 for each version or snapshot that is damaged, or has no readable replica.",
		"subscription", "name", "fault")
	descStoreFull     = desc("store_full", "1 if the store has reached its reserve or its writes fail, else 0.", "region", "store")
	descStoreCapacity = desc("store_capacity_bytes", "Size of the store. Absent if it is unknown.", "region", "store")
	descStoreUsed     = desc("store_used_bytes", "Size of the store minus its free space. Absent if it is unknown.",
		"region", "store")
)

// health exports the gauges that monitoring/alerts.yml needs in addition to those of each component.
func (g *gauges) health(view *state.View, emit func(*prometheus.Desc, float64, ...string)) {
	_, hasLeader := g.node.raft.Leader()
	emit(descHasLeader, number(hasLeader))
	emit(descExpiryHeld, number(view.ExpiryHold() != nil))
	emit(descFeedDigestsFailed, float64(len(view.FailedDigestsInFeeds())))
	emit(descMirrorsFailing, float64(len(status.MirrorProblems(view, g.node.clock.Now()))))
	faults, _ := status.DataFaults(view)
	for _, f := range faults {
		fault := "damaged"
		if f.Unreadable {
			fault = "unreadable"
		}
		emit(descDataFaults, 1, string(f.Subscription), f.Name, fault)
	}
	emit(descNodeInfo, 1, string(g.region), string(g.node.id.Node), g.node.version)

	incomplete := map[string]float64{"pending": 0, "failed": 0, "paused": 0}
	for _, r := range view.ReplicasOfRegion(g.region) {
		switch {
		case r.Whole():
		case view.PauseOf(r) != nil:
			incomplete["paused"]++
		case r.State == gallery.ReplicaFailed || r.Store == "":
			incomplete["failed"]++
		default:
			incomplete["pending"]++
		}
	}
	for state, count := range incomplete {
		emit(descIncomplete, count, string(g.region), state)
	}
	for _, s := range view.Stores("") {
		emit(descStoreFull, number(s.State == gallery.StoreFull), string(s.Region), s.Name)
		if s.Capacity.Total > 0 {
			emit(descStoreCapacity, float64(s.Capacity.Total), string(s.Region), s.Name)
			emit(descStoreUsed, float64(s.Capacity.Total-s.Capacity.Free), string(s.Region), s.Name)
		}
	}
}

// These metrics cover all regions, because a region whose nodes are down cannot report on itself.
var (
	descStoreAvailable = desc("store_available", "Whether a node serves the store and can read it.", "region", "store")
	descStoreDraining  = desc("store_draining", "Whether the store is draining.", "region", "store")
	descStoreRepairs   = desc("store_repairs_queued", "Repositories with a queued repair.", "region", "store")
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
			switch standing := v.Standing(r); {
			case !s.Readable():
				counts["unavailable"]++
			case standing == state.Damaged:
				counts["damaged"]++
			case standing.In(state.Reachable):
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
