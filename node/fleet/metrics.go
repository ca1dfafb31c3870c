package fleet

import (
	"github.com/prometheus/client_golang/prometheus"

	v1 "loggia/api/v1"
	"loggia/node/hostview"
)

var (
	descHosts   = prometheus.NewDesc("loggia_hosts", "Hosts by state. Only the leader exports it.", []string{"state"}, nil)
	descRevoked = prometheus.NewDesc("loggia_hosts_holding_revoked",
		"Hosts that hold a revoked version and have not withdrawn it. Only the leader exports it.", nil, nil)
	descDuplicate = prometheus.NewDesc("loggia_hosts_duplicate",
		"Hosts whose credential several agents use. Only the leader exports it.", nil, nil)
	descWaiting  = prometheus.NewDesc("loggia_agent_requests_waiting", "Long polls of agents on this node.", nil, nil)
	descRequests = prometheus.NewDesc("loggia_agent_requests_total", "Valid requests of agents to this node.", nil, nil)
	descChanges  = prometheus.NewDesc("loggia_host_changes_total",
		"Changes in the status of hosts that this node committed as the leader.", nil, nil)
	descDeferred = prometheus.NewDesc("loggia_host_changes_deferred_total",
		"Times that this node, as the leader, deferred a change because the host exceeded its rate limit.", nil, nil)
)

// Describe implements prometheus.Collector.
func (f *Fleet) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descHosts, descRevoked, descDuplicate, descWaiting, descRequests, descChanges, descDeferred} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (f *Fleet) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value int, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
	}
	counter := func(d *prometheus.Desc, value int64) {
		out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value))
	}
	gauge(descWaiting, f.polls.count())
	counter(descRequests, f.requests.Load())
	counter(descChanges, f.changes.Load())
	counter(descDeferred, f.deferred.Load())
	if f.tracker.Load() == nil { // a partitioned node would export outdated counts
		return
	}
	counts := hostview.Count(f.o.State.View(), "")
	for state, n := range map[string]int{v1.HostNew: counts.New, v1.HostOffline: counts.Offline, v1.HostFailed: counts.Failed,
		v1.HostUpdating: counts.Updating, v1.HostReady: counts.Ready} {
		gauge(descHosts, n, state)
	}
	gauge(descRevoked, counts.Revoked)
	gauge(descDuplicate, counts.Duplicate)
}
