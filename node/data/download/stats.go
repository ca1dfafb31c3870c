package download

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/api/peer"
	"loggia/gallery"
)

// readStats counts client reads since the node started.
type readStats struct {
	failovers atomic.Int64
	bytes     *prometheus.CounterVec // not by disk, which would make the number of series unbounded

	mu       sync.Mutex
	replicas map[gallery.ReplicaKey]peer.ReplicaReads
	pruneAt  int // size of replicas at which deleted ones are dropped
}

func newReadStats() *readStats {
	return &readStats{replicas: map[gallery.ReplicaKey]peer.ReplicaReads{},
		bytes: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "loggia_replica_read_bytes_total",
			Help: "Bytes read from replicas for clients (path=node) or granted as presigned URLs (path=presigned)."},
			[]string{"store", "slot", "path"})}
}

func (r *Reader) countRead(row *gallery.Replica, bytes, presigned int64) {
	if bytes+presigned == 0 {
		return
	}
	s, v := r.stats, r.o.State.View()
	if store := v.Store(row.Store); store != nil {
		slot := strconv.Itoa(row.Key.Slot)
		s.bytes.WithLabelValues(store.Name, slot, "node").Add(float64(bytes))
		s.bytes.WithLabelValues(store.Name, slot, "presigned").Add(float64(presigned))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.replicas[row.Key]
	s.replicas[row.Key] = peer.ReplicaReads{
		Disk:  row.Key.Disk,
		Slot:  row.Key.Slot,
		Reads: old.Reads + 1,
		Bytes: old.Bytes + bytes + presigned,
	}
	if len(s.replicas) > s.pruneAt {
		maps.DeleteFunc(s.replicas, func(k gallery.ReplicaKey, _ peer.ReplicaReads) bool { return v.Replica(k) == nil })
		s.pruneAt = 2 * len(s.replicas)
	}
}

// Reads returns what clients have read from the replicas of some disks by way of this node.
func (r *Reader) Reads(disks []gallery.DiskID) (out []peer.ReplicaReads) {
	r.stats.mu.Lock()
	defer r.stats.mu.Unlock()
	for key, reads := range r.stats.replicas {
		if slices.Contains(disks, key.Disk) {
			out = append(out, reads)
		}
	}
	return out
}

func (r *Reader) Collectors() []prometheus.Collector {
	value := func(n *atomic.Int64) func() float64 { return func() float64 { return float64(n.Load()) } }
	return []prometheus.Collector{r.stats.bytes,
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_read_failovers_total",
			Help: "Client reads that moved to another replica after a failure or stall."}, value(&r.stats.failovers)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_read_cache_hit_bytes_total",
			Help: "Bytes served from the read cache or shared with a concurrent read."}, value(&r.cache.hitBytes)),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "loggia_reads_active",
			Help: "Client requests for image data that this node is serving."}, value(&r.requests)),
	}
}
