package main

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"loggia/testing/bench/measure"
)

func phaseWith(cpu time.Duration) phase {
	nodes := map[string]measure.ServerCost{"a": {CPU: cpu, RSS: 400 << 20}}
	return phase{Cost: measure.Cost{Wall: 100 * time.Second, Servers: nodes}}
}

// slowMachine returns a result that misses both goals for CPU time.
func slowMachine() *simulatedResult {
	return &simulatedResult{Agents: largeFleet, Start: phaseWith(time.Minute), Idle: phaseWith(23 * time.Second),
		Move: phaseWith(29 * time.Second), Moved: delays{P99: 7 * time.Second}}
}

func TestWhatFailsARun(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*bench)
		failed []string
	}{
		"missed goals, like the release": {change: func(*bench) {}},
		"twice the release's CPU time": {func(b *bench) { b.Simulated.Move = phaseWith(58 * time.Second) },
			[]string{"move: nodes' CPU time relative to the release"}},
		"a Raft entry while idle, like the release": {func(b *bench) { b.Simulated.Idle.Entries, b.Release.Simulated.Idle.Entries = 1, 1 },
			[]string{"idle: Raft entries"}},
		"the release did not complete": {func(b *bench) { b.phases, b.Release.Simulated = []string{"idle"}, nil },
			[]string{"start: nodes' CPU time relative to the release", "idle: nodes' CPU time relative to the release",
				"peak memory of a node with simulated agents relative to the release"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := &bench{phases: []string{"idle", "move"}}
			b.Simulated, b.Release.Simulated = slowMachine(), slowMachine()
			test.change(b)
			b.judge()
			var failed []string
			for _, verdict := range b.All {
				if !verdict.Met && !verdict.Advisory {
					failed = append(failed, verdict.Name)
				}
			}
			if diff := cmp.Diff(test.failed, failed); diff != "" {
				t.Errorf("failed checks (-want +got):\n%s", diff)
			}
		})
	}
}
