package fleet

import (
	"github.com/prometheus/client_golang/prometheus"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/node/hostview"
)

var (
	descHosts   = prometheus.NewDesc("loggia_hosts", "Hosts by state. Only the leader exports it.", []string{"state"}, nil)
	descRevoked = prometheus.NewDesc("loggia_hosts_holding_revoked",
		"Hosts that hold a revoked version and have not withdrawn it. Only the leader exports it.", nil, nil)
	descDuplicate = prometheus.NewDesc("loggia_hosts_duplicate",
		"Hosts whose credential several agents use. Only the leader exports it.", nil, nil)
	descWaiting   = prometheus.NewDesc("loggia_agent_requests_waiting", "Long polls of agents on this node.", nil, nil)
	descRequests  = prometheus.NewDesc("loggia_agent_requests_total", "Valid requests of agents to this node.", nil, nil)
	descBacklog   = prometheus.NewDesc("loggia_intake_waiting", "TLS handshakes and requests of hosts that wait for admission.", nil, nil)
	descOverflows = prometheus.NewDesc("loggia_intake_overflows_total",
		"TLS handshakes and requests of hosts that found 512 others waiting. Those for polls were refused.", nil, nil)
	descChanges = prometheus.NewDesc("loggia_host_changes_total",
		"Changes in the status of hosts that this node committed as the leader.", nil, nil)
	descDeferred = prometheus.NewDesc("loggia_host_changes_deferred_total",
		"Times that this node, as the leader, deferred a change because the host exceeded its rate limit.", nil, nil)
	descRollouts = prometheus.NewDesc("loggia_rollouts",
		"Channels by the state of their last rollout. Only the leader exports it.", []string{"state"}, nil)
	descAttention = prometheus.NewDesc("loggia_rollouts_needing_attention",
		"Rollouts that are halted, were aborted by failures, or are paused by a restore. Only the leader exports it.",
		[]string{"state"}, nil)
	descMembers = prometheus.NewDesc("loggia_rollout_hosts",
		"Hosts in the started waves of active rollouts, once for each rollout. Only the leader exports it.", []string{"state"}, nil)
)

// Describe implements prometheus.Collector.
func (f *Fleet) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descHosts, descRevoked, descDuplicate, descWaiting, descRequests, descChanges, descDeferred,
		descRollouts, descAttention, descMembers, descBacklog, descOverflows} {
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
	gauge(descBacklog, int(f.o.Intake.Backlog()))
	counter(descOverflows, f.o.Intake.Overflows())
	counter(descRequests, f.requests.Load())
	counter(descChanges, f.changes.Load())
	counter(descDeferred, f.deferred.Load())

	if f.tracker.Load() == nil { // a partitioned node would export outdated counts
		return
	}
	byState := func(d *prometheus.Desc, counts map[string]int) {
		for label, n := range counts {
			gauge(d, n, label)
		}
	}

	view := f.o.State.View()
	counts := hostview.Count(view, "")
	byState(descHosts, map[string]int{v1.HostNew: counts.New, v1.HostOffline: counts.Offline, v1.HostFailed: counts.Failed,
		v1.HostUpdating: counts.Updating, v1.HostReady: counts.Ready})
	gauge(descRevoked, counts.Revoked)
	gauge(descDuplicate, counts.Duplicate)

	rollouts, attention, members := countRollouts(view)
	byState(descRollouts, rollouts)
	byState(descAttention, attention)
	byState(descMembers, members)
}

// countRollouts counts by state alone, so that the number of series does not grow with the channels.
func countRollouts(view *state.View) (rollouts, attention, members map[string]int) {
	rollouts = map[string]int{v1.RolloutRunning: 0, v1.RolloutPaused: 0, v1.RolloutHalted: 0, v1.RolloutCompleted: 0, v1.RolloutAborted: 0}
	attention = map[string]int{v1.RolloutPaused: 0, v1.RolloutHalted: 0, v1.RolloutAborted: 0}
	hosts := hostview.New(view)
	ready := 0
	updating := 0
	failed := 0
	for _, r := range view.Rollouts() {
		rollouts[string(r.State)]++
		if hostview.NeedsAttention(view, r) {
			attention[string(r.State)]++
		}
		if r.Active() {
			p := hosts.Progress(r)
			ready = ready + p.Ready
			updating = updating + p.Updating
			failed = failed + p.Failed
		}
	}
	return rollouts, attention, map[string]int{v1.HostReady: ready, v1.HostUpdating: updating, v1.HostFailed: failed}
}
