package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/disks"
)

const convergeTimeout = 5 * time.Minute

type simulatedResult struct {
	Agents int `json:"agents"`
	// The phases, in their order.
	Start   phase `json:"start"`
	Idle    phase `json:"idle"`
	Move    phase `json:"move"`
	Revoke  phase `json:"revoke"`
	Rollout phase `json:"rollout"`
	Restart phase `json:"restart"`

	Moved     delays          `json:"moved"`
	Revoked   delays          `json:"revoked"`
	WaveGaps  []time.Duration `json:"waveGaps"`
	Restarted restart         `json:"restarted"`
	Stop      time.Duration   `json:"stop"` // of one node while its agents wait
}

func (r *simulatedResult) msPerAgent(p phase) float64 {
	return 1000 * p.AllCPU().Seconds() / float64(r.Agents)
}

type namedPhase struct {
	name string
	phase
}

// phasesOf lists the phases that were selected.
func (b *bench) phasesOf(r *simulatedResult) []namedPhase {
	all := []namedPhase{{"start", r.Start}, {"idle", r.Idle}, {"move", r.Move}, {"revoke", r.Revoke},
		{"rollout", r.Rollout}, {"restart", r.Restart}}
	return slices.DeleteFunc(all, func(p namedPhase) bool { return !b.runs(p.name) })
}

// phase has the cost of the nodes, and apart from it that of the agents.
type phase struct {
	measure.Cost
	counters
}

type counters struct {
	AgentCPU    time.Duration `json:"agentCPU"`
	Entries     int64         `json:"entries"`     // in the Raft log
	Failures    int64         `json:"failures"`    // of the agents' requests
	Connections int64         `json:"connections"` // that the agents have opened
	Elections   int           `json:"elections"`   // attempts, including those that failed their pre-vote
	Leaders     int           `json:"leaders"`     // elections that were won
	Problems    int           `json:"problems"`    // that the nodes logged, except for the hosts that a revocation has yet to reach
}

func (p phase) percentOfCore(cpu time.Duration) float64 {
	return 100 * cpu.Seconds() / p.Wall.Seconds()
}

// simulation is a cluster with simulated agents.
type simulation struct {
	cluster
	agents      []*simulatedAgent
	connections atomic.Int64
}

func (b *bench) runSimulated(ctx context.Context, c cluster, into *results) (err error) {
	files := make([]string, len(versions))
	for i, version := range versions {
		files[i] = filepath.Join(c.dir, version+".raw")
		if err := disks.Random(files[i], 1<<20, uint64(i+1)); err != nil {
			return err
		}
	}
	if err := c.publish(ctx, files...); err != nil {
		return err
	}
	s := &simulation{cluster: c, agents: make([]*simulatedAgent, b.simulated)}
	if err := s.addHosts(ctx, b.install); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer func() { cancel(); running.Wait() }()
	r := &simulatedResult{Agents: b.simulated, Restarted: restart{Leader: b.killLeader && b.runs("restart")}}
	probe := s.probe()
	run := func(name string, p *phase, work func() error) {
		if err == nil && b.runs(name) {
			fmt.Fprintln(os.Stderr, "phase:", name)
			*p, err = s.measure(ctx, probe, work)
			fmt.Fprintf(os.Stderr, "  %v, nodes %v, %+v\n", p.Wall.Round(time.Second), p.Servers, p.counters)
		}
	}
	run("start", &r.Start, func() error {
		began := time.Now()
		traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectDone: func(_, _ string, err error) {
			if err == nil {
				s.connections.Add(1)
			}
		}})
		for i, a := range s.agents {
			running.Go(func() { a.run(traced, b.ramp*time.Duration(i)/time.Duration(b.simulated)) })
		}
		return s.awaitReady(ctx, began)
	})
	run("idle", &r.Idle, func() error { return backoff.Sleep(ctx, b.idle) })
	run("move", &r.Move, func() (err error) {
		r.Moved, err = s.converge(ctx, func() error { return s.move(ctx, newVersion) })
		return err
	})
	run("revoke", &r.Revoke, func() (err error) {
		r.Revoked, err = s.converge(ctx, func() error {
			_, err := s.operator.RevokeVersion(ctx, galleryName, imageName, newVersion, "benchmark")
			return err
		})
		return err
	})
	run("rollout", &r.Rollout, func() (err error) {
		r.WaveGaps, err = s.rollOut(ctx)
		return err
	})
	if err != nil {
		return err
	}
	victim, err := s.findNode(ctx, b.killLeader)
	delete(probe.Servers, victim)
	run("restart", &r.Restart, func() error { return s.restartNode(ctx, victim, b.watch, &r.Restarted) })
	if err != nil {
		return err
	}
	if b.runs("restart") {
		r.Restart.Servers[victim] = r.Restarted.Node
		r.Restart.Foreign -= r.Restarted.Node.CPU
	}
	began := time.Now()
	if err := s.Node(nodes[2]).Stop(); err != nil {
		return err
	}
	r.Stop = time.Since(began)
	into.Simulated = r
	return b.reportSimulated(r)
}

func (b *bench) reportSimulated(r *simulatedResult) error {
	t := measure.Table{Head: []string{fmt.Sprint(r.Agents, " agents"), "s", "nodes' % of a core", "nodes' ms per agent",
		"peak MiB of a node", "Raft entries", "connections", "failed requests", "elections", "agents' %", "others' %"}}
	for _, p := range b.phasesOf(r) {
		percent := func(cpu time.Duration) string { return fmt.Sprintf("%.1f", p.percentOfCore(max(cpu, 0))) }
		t.Row(p.name, fmt.Sprintf("%.1f", p.Wall.Seconds()),
			percent(p.AllCPU()), fmt.Sprintf("%.2f", r.msPerAgent(p.phase)), measure.MiB(peakOf(p.Cost)), p.Entries, p.Connections,
			p.Failures, p.Elections, percent(p.AgentCPU), percent(p.Foreign-p.AgentCPU))
	}
	defer fmt.Printf("a node stops in %.2f s\n\n", r.Stop.Seconds())
	return t.Print(os.Stdout)
}

func (s *simulation) addHosts(ctx context.Context, install time.Duration) error {
	var g errgroup.Group
	g.SetLimit(64)
	for i := range s.agents {
		g.Go(func() error {
			host, err := s.operator.AddHost(ctx, v1.HostRequest{Name: hostName(i), Scope: []string{galleryName},
				Labels: map[string]string{"site": fmt.Sprint("site-", i/10)}})
			if err != nil {
				return err
			}
			own, err := s.client(i, host.Token)
			if err == nil {
				s.agents[i] = newSimulatedAgent(host.Name, own, install)
			}
			return err
		})
	}
	return g.Wait()
}

func (s *simulation) measure(ctx context.Context, probe measure.Probe, work func() error) (p phase, err error) {
	before, err := s.counters(ctx)
	if err != nil {
		return p, err
	}
	if p.Cost, err = probe.Around(work); err != nil {
		return p, err
	}
	after, err := s.counters(ctx)
	p.counters = counters{after.AgentCPU - before.AgentCPU, after.Entries - before.Entries, after.Failures - before.Failures,
		after.Connections - before.Connections, after.Elections - before.Elections, after.Leaders - before.Leaders,
		after.Problems - before.Problems}
	return p, err
}

var electedTerm = regexp.MustCompile(`leader elected.*term\W+(\d+)`)

// counters returns the totals since the cluster's start.
func (s *simulation) counters(ctx context.Context) (c counters, err error) {
	for _, a := range s.agents {
		c.Failures += a.failures.Load()
	}
	terms := map[string]bool{}
	for _, node := range nodes {
		log, err := os.ReadFile(s.Log(node))
		if err != nil {
			return c, err
		}
		c.Elections += bytes.Count(log, []byte("starting election"))
		c.Problems += bytes.Count(log, []byte("problem began")) - bytes.Count(log, []byte("host list --state revoked"))
		for _, match := range electedTerm.FindAllSubmatch(log, -1) {
			terms[string(match[1])] = true
		}
	}
	c.Leaders = len(terms)
	if c.Elections == 0 || c.Leaders == 0 {
		return c, errors.New("the logs do not show the first election, so they would not show others")
	}
	if c.AgentCPU, err = measure.CPU(os.Getpid()); err != nil {
		return c, err
	}
	index, err := s.Metric(ctx, nodes[0], "loggia_applied_index")
	c.Entries, c.Connections = int64(index), s.connections.Load()
	return c, err
}
