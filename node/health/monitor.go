// Package health keeps the one list of problems that status, doctor, the console, the log and the metrics show.
package health

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	checkInterval = 5 * time.Second
	// The cluster state is scanned at most once per scanInterval, and for at most 1/scanShare of the time.
	scanInterval = 15 * time.Second
	scanShare    = 200
	// reportLifetime is how long another node's problems are shown after it last sent them.
	reportLifetime = 30 * time.Second
)

// Source lists the current problems of a component. It makes them with Kind.New, and must not wait for the network or a
// store.
type Source interface {
	Problems() []v1.Problem
}

// Roster lists the nodes of a region, or of all regions for "". member.Roster implements it.
type Roster interface {
	NodesIn(gallery.RegionName) []gallery.NodeID
	Reaches(gallery.NodeID) bool
}

// Peers passes problems to another node's Receive. *peer.Client implements it.
type Peers interface {
	SendProblems(context.Context, gallery.NodeID, []v1.Problem) error
}

// Options is what a Monitor needs.
type Options struct {
	Self    gallery.NodeID
	Local   []Source // what only this node knows
	Members Source   // which nodes this one reaches; not sent, because each node has its own view
	Cluster Source   // what follows from the cluster state; may take long
	Reads   interface{ CaughtUp() bool }
	Raft    interface{ IsLeader() bool }
	Roster  Roster
	Peers   Peers
	Log     *slog.Logger
}

// Monitor combines the problems of this node, of the other nodes and of the cluster state. Nodes send each other their
// own problems directly, because Raft may be what fails. It is safe for concurrent use.
type Monitor struct {
	o                       Options
	local, members, cluster history
	alerts                  *Alerts

	mu      sync.Mutex
	reports map[gallery.NodeID]report
}

type report struct {
	problems []v1.Problem
	received time.Time
}

// New returns a Monitor. The caller must call Run.
func New(o Options) *Monitor {
	return &Monitor{
		o:       o,
		alerts:  newAlerts(),
		reports: map[gallery.NodeID]report{},
		local:   history{sources: o.Local, log: o.Log},
		members: history{sources: []Source{o.Members}, log: o.Log},
		cluster: history{sources: []Source{o.Cluster}, log: o.Log},
	}
}

// Run checks the sources and tells the other nodes of this node's problems, until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	var nextScan time.Time
	var sent []v1.Problem
	for backoff.Sleep(ctx, checkInterval) == nil {
		if own := m.local.refresh(); len(own)+len(sent) > 0 {
			m.send(ctx, own)
			sent = own
		}
		m.members.refresh()
		if began := time.Now(); !began.Before(nextScan) && m.o.Reads.CaughtUp() {
			m.cluster.refresh()
			m.alerts.observe(m.lastScan(), time.Now())
			// A scan also takes long if the process was paused, which must not postpone the next one much.
			nextScan = began.Add(min(max(scanInterval, scanShare*time.Since(began)), 3*scanInterval))
		}
	}
	return nil
}

// Alerts returns what decides on the alerts about this monitor's problems.
func (m *Monitor) Alerts() *Alerts { return m.alerts }

// lastScan returns the results of the last checks, before any summary.
func (m *Monitor) lastScan() scan {
	own := m.local.latest()
	s := scan{
		problems:  m.merge(own, m.members.latest(), m.cluster.latest()),
		reporters: map[string]gallery.NodeID{},
		reaches:   map[gallery.NodeID]bool{},
	}
	for _, id := range m.o.Roster.NodesIn("") {
		s.reaches[id] = id == m.o.Self || m.o.Roster.Reaches(id)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, r := range m.reports {
		for _, p := range r.problems {
			s.reporters[p.ID] = id
		}
	}
	for _, p := range own {
		s.reporters[p.ID] = m.o.Self
	}
	return s
}

func (m *Monitor) send(ctx context.Context, own []v1.Problem) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	var calls sync.WaitGroup
	for _, id := range m.o.Roster.NodesIn("") {
		if id != m.o.Self && m.o.Roster.Reaches(id) {
			calls.Go(func() { _ = m.o.Peers.SendProblems(ctx, id, own) }) // reports are repeated, and they expire
		}
	}
	calls.Wait()
}

// Receive replaces the problems of another node.
func (m *Monitor) Receive(from gallery.NodeID, problems []v1.Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reports[from] = report{problems, time.Now()}
}

// Problems checks all sources, and returns the list in order of cause.
func (m *Monitor) Problems() []v1.Problem {
	return arrange(m.merge(m.local.refresh(), m.members.refresh(), m.cluster.refresh()))
}

// merge returns a new list that also has the problems of the other nodes. One that several nodes have is listed once.
func (m *Monitor) merge(own, members, cluster []v1.Problem) []v1.Problem {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.reports, func(_ gallery.NodeID, r report) bool { return time.Since(r.received) > reportLifetime })
	all := slices.Clone(own)
	for _, id := range slices.Sorted(maps.Keys(m.reports)) {
		for _, p := range m.reports[id].problems {
			if !slices.ContainsFunc(all, func(listed v1.Problem) bool { return listed.ID == p.ID }) {
				all = append(all, p)
			}
		}
	}
	return slices.Concat(all, members, cluster)
}

var descProblems = prometheus.NewDesc("loggia_problems",
	"Problems that loggia status shows. The leader exports all of them, and other nodes their own. "+
		"A summary has the value of the problems that it stands for.",
	[]string{"kind", "subject", "level"}, nil)

// Describe implements prometheus.Collector.
func (m *Monitor) Describe(out chan<- *prometheus.Desc) { out <- descProblems }

// Collect implements prometheus.Collector. It exports the results of the last checks.
func (m *Monitor) Collect(out chan<- prometheus.Metric) {
	all := slices.Clone(m.local.latest())
	if m.o.Raft.IsLeader() {
		all = m.merge(all, m.members.latest(), m.cluster.latest())
	} else {
		for _, p := range m.members.latest() {
			if p.Code == NoLeader.Code { // no leader could export it
				all = append(all, p)
			}
		}
	}
	counts := map[[3]string]float64{}
	for _, p := range arrange(all) {
		counts[[3]string{p.Check, gallery.ErrorText(p.Subject), p.Severity}] += float64(max(p.Count, 1))
	}
	for labels, n := range counts {
		out <- prometheus.MustNewConstMetric(descProblems, prometheus.GaugeValue, n, labels[:]...)
	}
}
