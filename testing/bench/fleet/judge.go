package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"loggia/testing/bench/measure"
)

// The goals for two waits that timers and random backoff decide. They differ severalfold between runs of one binary, so
// each goal is also the floor of its comparison with the release.
const waveGapSeconds, backSeconds = 10, 60

// judge records the verdicts of the parts that this build completed. If the release did not complete one, its zero result
// fails the comparisons.
func (b *bench) judge() {
	if r := b.Simulated; r != nil {
		b.judgeLimits(r)
		b.judgeGoals(r)
		for _, p := range b.phasesOf(r) {
			measure.Record(p.name+": s", p.Wall.Seconds())
		}
		b.judgeRatios(r, cmp.Or(b.Release.Simulated, &simulatedResult{}))
	}
	if r := b.Real; r != nil {
		b.judgeReal(r, cmp.Or(b.Release.Real, &realResult{}))
	}
}

// judgeLimits checks what does not depend on the machine.
func (b *bench) judgeLimits(r *simulatedResult) {
	none := func(phase, what string, count int64) {
		if b.runs(phase) {
			b.AtMost(phase+": "+what, float64(count), 0, "")
		}
	}
	none("idle", "Raft entries", r.Idle.Entries)
	none("move", "failed requests", r.Move.Failures)
	none("rollout", "failed requests", r.Rollout.Failures)
	none("restart", "hosts shown offline or failed", int64(r.Restarted.Offline))

	var elections, problems int
	for _, p := range b.phasesOf(r) {
		elections += p.Elections
		problems += p.Problems
	}
	if r.Restarted.Leader { // both survivors may try, but only one leader may follow
		elections += r.Restart.Leaders - 1 - r.Restart.Elections
	}
	b.AtMost("elections, except for a killed leader", float64(elections), 0, "")
	b.AtMost("problems that the nodes logged", float64(problems), 0, "")

	peakLimit := float64(maxPeakMiB)
	if r.Agents >= largeFleet {
		peakLimit = largeFleetPeakMiB
	}
	b.AtMost("peak memory of a node with simulated agents", b.peakMiB(r), peakLimit, "MiB")
}

func (b *bench) judgeGoals(r *simulatedResult) {
	goal := func(phase, what string, got, limit float64, unit string) {
		if b.runs(phase) {
			b.Goal(phase+": "+what, got, limit, unit)
		}
	}
	idleLimit := 10.0
	if r.Agents >= largeFleet { // in a smaller one, the nodes' fixed costs hide those of the agents
		idleLimit = 15
		goal("move", "nodes' CPU time per agent", r.msPerAgent(r.Move), 2, "ms")
	}
	goal("idle", "CPU time of all nodes", r.Idle.percentOfCore(r.Idle.AllCPU()), idleLimit, "% of a core")
	goal("move", "99% of the agents learn of it", r.Moved.P99.Seconds(), 10, "s")
	goal("revoke", "99% of the agents learn of it", r.Revoked.P99.Seconds(), 10, "s")
	for i, gap := range r.WaveGaps {
		goal("rollout", fmt.Sprintf("from the end of wave %d to the next", i+1), gap.Seconds(), waveGapSeconds, "s")
	}
	goal("restart", "all hosts are back", r.Restarted.Back.Seconds(), backSeconds, "s")
}

func (b *bench) judgeRatios(r, old *simulatedResult) {
	ratio := func(phase, what string, current, release time.Duration, q measure.Quantity) {
		if b.runs(phase) {
			b.OnceOfRelease(phase+": "+what, current.Seconds(), release.Seconds(), q)
		}
	}
	oldPhases := b.phasesOf(old)
	for i, p := range b.phasesOf(r) {
		ratio(p.name, "nodes' CPU time", p.AllCPU(), oldPhases[i].AllCPU(), measure.Seconds)
	}
	ratio("move", "time until 99% of the agents know", r.Moved.P99, old.Moved.P99, measure.Seconds)
	ratio("revoke", "time until 99% of the agents know", r.Revoked.P99, old.Revoked.P99, measure.Seconds)
	if len(r.WaveGaps) > 0 { // a tiny fleet has a single wave
		ratio("rollout", "longest gap between waves", longest(r.WaveGaps), longest(old.WaveGaps),
			measure.Quantity{Unit: "s", Floor: waveGapSeconds})
	}
	ratio("restart", "time until all hosts are back", r.Restarted.Back, old.Restarted.Back,
		measure.Quantity{Unit: "s", Floor: backSeconds})
	b.OnceOfRelease("peak memory of a node with simulated agents", b.peakMiB(r), b.peakMiB(old), measure.Mebibytes)
}

func (b *bench) judgeReal(r, old *realResult) {
	b.AtMost("a node's delta work for all its agents, relative to one pull", float64(r.mostDeltaBytes())/float64(r.OneClient.Bytes), 1, "")
	b.AtMost("peak memory of a node with real agents", float64(peakOf(r.Cost))/(1<<20), maxPeakMiB, "MiB")
	b.OnceOfRelease("real agents: time", r.Cost.Wall.Seconds(), old.Cost.Wall.Seconds(), measure.Seconds)
	b.OnceOfRelease("real agents: nodes' CPU time", r.Cost.AllCPU().Seconds(), old.Cost.AllCPU().Seconds(), measure.Seconds)
}

// peakMiB returns the peak memory of any node in any phase.
func (b *bench) peakMiB(r *simulatedResult) float64 {
	var peak int64
	for _, p := range b.phasesOf(r) {
		peak = max(peak, peakOf(p.Cost))
	}
	return float64(peak) / (1 << 20)
}

// longest returns 0 if there are no gaps.
func longest(gaps []time.Duration) time.Duration {
	if len(gaps) == 0 {
		return 0
	}
	return slices.Max(gaps)
}
