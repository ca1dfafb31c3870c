package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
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
	// The phases: the agents start and install, then wait, and then the channel moves.
	Start phase `json:"start"`
	Idle  phase `json:"idle"`
	Move  phase `json:"move"`
	// From the request that moves the channel to an agent's lookup of the new version.
	LearnedMedian time.Duration `json:"learnedMedian"`
	LearnedP99    time.Duration `json:"learnedP99"`
	Stop          time.Duration `json:"stop"` // of one node while its agents wait
}

type phase struct {
	measure.Cost
	Entries   int64 `json:"entries"`  // in the Raft log
	Failures  int64 `json:"failures"` // of the agents' requests
	Elections int   `json:"elections"`
}

func (p phase) percentOfCore() float64 { return 100 * p.AllCPU().Seconds() / p.Wall.Seconds() }

// simulation is a cluster with simulated agents.
type simulation struct {
	cluster
	agents []*simulatedAgent
}

func (b *bench) runSimulated(ctx context.Context, c cluster) (err error) {
	oldFile, newFile := filepath.Join(c.dir, "old.raw"), filepath.Join(c.dir, "new.raw")
	if err := errors.Join(disks.Random(oldFile, 1<<20, 1), disks.Random(newFile, 1<<20, 2)); err != nil {
		return err
	}
	if err := c.publish(ctx, oldFile, newFile); err != nil {
		return err
	}
	s := simulation{c, make([]*simulatedAgent, b.simulated)}
	if err := s.addHosts(ctx); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer func() { cancel(); running.Wait() }()
	r := &simulatedResult{Agents: b.simulated}
	r.Start, err = s.measure(ctx, func() error {
		for i, a := range s.agents {
			running.Go(func() { a.run(ctx, b.ramp*time.Duration(i)/time.Duration(b.simulated)) })
		}
		return s.awaitReady(ctx)
	})
	if err != nil {
		return err
	}
	if r.Idle, err = s.measure(ctx, func() error { return backoff.Sleep(ctx, b.idle) }); err != nil {
		return err
	}
	var moved time.Time
	r.Move, err = s.measure(ctx, func() error {
		moved = time.Now()
		if err := s.move(ctx, newVersion); err != nil {
			return err
		}
		return s.awaitReady(ctx)
	})
	if err != nil {
		return err
	}
	var delays []time.Duration
	for _, a := range s.agents {
		learned := a.learned.Load()
		if learned == nil {
			return errors.New("the cluster counts a host as ready whose agent has not seen the move")
		}
		delays = append(delays, learned.Sub(moved))
	}
	slices.Sort(delays)
	r.LearnedMedian, r.LearnedP99 = delays[len(delays)/2], delays[(len(delays)*99+99)/100-1]
	began := time.Now()
	if err := s.Node(nodes[2]).Stop(); err != nil {
		return err
	}
	r.Stop, b.Simulated = time.Since(began), r
	return b.reportSimulated(r)
}

func (b *bench) reportSimulated(r *simulatedResult) error {
	b.AtMost("idle: Raft entries", float64(r.Idle.Entries), 0, "")
	b.AtMost("idle: CPU time of all nodes", r.Idle.percentOfCore(), 10, "% of a core")
	b.AtMost("99% of the agents learn of a move", r.LearnedP99.Seconds(), 10, "s")
	b.AtMost("elections", float64(r.Start.Elections+r.Idle.Elections+r.Move.Elections), 0, "")
	peak := max(peakOf(r.Start.Cost), peakOf(r.Idle.Cost), peakOf(r.Move.Cost))
	b.AtMost("peak memory of a node with simulated agents", float64(peak)/(1<<20), maxPeakMiB, "MiB")

	t := measure.Table{Head: []string{fmt.Sprint(r.Agents, " agents"), "s", "nodes' % of a core", "peak MiB of a node",
		"Raft entries", "failed requests", "elections", "others' % of a core"}}
	for i, p := range []phase{r.Start, r.Idle, r.Move} {
		t.Row([]string{"start", "idle", "move"}[i], fmt.Sprintf("%.1f", p.Wall.Seconds()), fmt.Sprintf("%.1f", p.percentOfCore()),
			measure.MiB(peakOf(p.Cost)), p.Entries, p.Failures, p.Elections,
			fmt.Sprintf("%.0f", 100*p.Foreign.Seconds()/p.Wall.Seconds()))
	}
	defer fmt.Printf("agents learn of the move in %.2f s (median) and %.2f s (99%%); a node stops in %.2f s\n\n",
		r.LearnedMedian.Seconds(), r.LearnedP99.Seconds(), r.Stop.Seconds())
	return t.Print(os.Stdout)
}

func (s simulation) addHosts(ctx context.Context) error {
	var g errgroup.Group
	g.SetLimit(16)
	for i := range s.agents {
		g.Go(func() error {
			host, err := s.operator.AddHost(ctx, v1.HostRequest{Name: hostName(i), Scope: []string{galleryName},
				Labels: map[string]string{"site": fmt.Sprint("site-", i/10)}})
			if err != nil {
				return err
			}
			own, err := s.client(i, host.Token)
			s.agents[i] = newSimulatedAgent(host.Name, own)
			return err
		})
	}
	return g.Wait()
}

func (s simulation) measure(ctx context.Context, work func() error) (p phase, err error) {
	counters := func() (entries, failures int64, err error) {
		for _, a := range s.agents {
			failures += a.failures.Load()
		}
		index, err := s.Metric(ctx, nodes[0], "loggia_applied_index")
		return int64(index), failures, err
	}
	entries, failures, err := counters()
	if err != nil {
		return p, err
	}
	elections, err := s.elections()
	if err != nil {
		return p, err
	}
	if p.Cost, err = s.probe().Around(work); err != nil {
		return p, err
	}
	if p.Elections, err = s.elections(); err != nil {
		return p, err
	}
	p.Elections -= elections
	p.Entries, p.Failures, err = counters()
	p.Entries, p.Failures = p.Entries-entries, p.Failures-failures
	return p, err
}

// awaitReady waits until the cluster counts all hosts as ready.
func (s simulation) awaitReady(ctx context.Context) error {
	for began := time.Now(); ; {
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
		list, err := s.operator.Hosts(ctx, v1.HostQuery{Limit: 1})
		if err != nil || list.Counts.Ready == len(s.agents) {
			return err
		}
		if time.Since(began) > convergeTimeout {
			return fmt.Errorf("hosts after %s: %+v", convergeTimeout, list.Counts)
		}
	}
}

// elections counts the attempts since the cluster's start, including those that failed their pre-vote.
func (s simulation) elections() (n int, err error) {
	for _, node := range nodes {
		log, err := os.ReadFile(s.Log(node))
		if err != nil {
			return 0, err
		}
		n += bytes.Count(log, []byte("starting election"))
	}
	if n == 0 {
		return 0, errors.New("the logs do not show the first election, so they would not show others")
	}
	return n, nil
}
