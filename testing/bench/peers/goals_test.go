package main

import (
	"encoding/json"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"loggia/testing/bench/measure"
)

// referenceRun returns a run that reproduces the reference figures exactly.
func referenceRun(t *testing.T) *bench {
	t.Helper()
	jobs, err := chooseJobs("replicate-v2,pull-v1,pull-v2-with-v1")
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{Store: "minio", baseline: "old", jobs: jobs, Tools: map[string]string{"zstd-pipe": "1", "restic": "1"}}
	for _, ref := range references {
		for tool, ratio := range map[string]float64{loggia: 1, release: 1, "zstd-pipe": ref.ofPipe, "restic": ref.ofRestic} {
			b.Results = append(b.Results, result{Tool: tool, Job: ref.job, Cost: measure.Cost{
				Wall: time.Duration(100 * float64(time.Second) / ratio), CPU: 100 * time.Second,
				RSS: 75 << 20, Wire: map[string]int64{"link": int64(ref.wireMB * 1e6)},
			}})
		}
	}
	return b
}

// costOf returns the cost of a tool's first publish.
func costOf(b *bench, tool string) *measure.Cost {
	i := slices.IndexFunc(b.Results, func(r result) bool { return r.Tool == tool && r.Job == "publish-v1" })
	return &b.Results[i].Cost
}

func TestVerdicts(t *testing.T) {
	dropRestic := func(b *bench) {
		delete(b.Tools, "restic")
		b.jobs = b.jobs[:1]
		b.Results = slices.DeleteFunc(b.Results, func(r result) bool { return r.Tool == "restic" })
	}
	for name, test := range map[string]struct {
		change func(b *bench, publish *measure.Cost)
		failed []string // goals are marked
	}{
		"within the tolerances": {change: func(_ *bench, c *measure.Cost) {
			c.Wall, c.CPU, c.Wire["link"] = 124*time.Second, 109*time.Second, 404e6
		}},
		"slower": {func(_ *bench, c *measure.Cost) { c.Wall = 126 * time.Second },
			[]string{"publish-v1: time relative to the release"}},
		"slower than the peers allow, like the release": {func(b *bench, c *measure.Cost) {
			c.Wall = 134 * time.Second
			costOf(b, release).Wall = c.Wall
		}, []string{"goal publish-v1: time relative to zstd-pipe", "goal publish-v1: time relative to restic"}},
		"slower on another store": {func(b *bench, c *measure.Cost) { b.Store, c.Wall = "filesystem", time.Hour },
			[]string{"publish-v1: time relative to the release"}},
		"the release failed": {func(b *bench, _ *measure.Cost) {
			b.Results = slices.DeleteFunc(b.Results, func(r result) bool { return r.Tool == release && r.Job == "pull-v1" })
		}, []string{"pull-v1: time relative to the release", "pull-v1: CPU time relative to the release",
			"pull-v1: bytes relative to the release"}},
		"more CPU time": {func(_ *bench, c *measure.Cost) { c.CPU = 111 * time.Second },
			[]string{"publish-v1: CPU time relative to the release"}},
		"more bytes": {func(_ *bench, c *measure.Cost) { c.Wire["link"] = 406e6 },
			[]string{"publish-v1: bytes relative to the release"}},
		"more bytes without a baseline": {func(b *bench, c *measure.Cost) { b.baseline, c.Wire["link"] = "", 440e6 },
			[]string{"publish-v1: bytes transferred"}},
		"more memory": {func(_ *bench, c *measure.Cost) { c.RSS = 257 << 20 },
			[]string{"peak memory of the command over all jobs"}},
		"peer not selected": {change: func(b *bench, _ *measure.Cost) { dropRestic(b) }},
		"peer not installed": {func(b *bench, _ *measure.Cost) {
			dropRestic(b)
			b.Missing = map[string]string{"restic": "not installed"}
		}, []string{"goal publish-v1: time relative to restic"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := referenceRun(t)
			test.change(b, costOf(b, loggia))
			b.judge()
			var failed []string
			for _, verdict := range b.All {
				switch {
				case !verdict.Met && verdict.Advisory:
					failed = append(failed, "goal "+verdict.Name)
				case !verdict.Met:
					failed = append(failed, verdict.Name)
				}
			}
			if diff := cmp.Diff(test.failed, failed); diff != "" {
				t.Errorf("failed verdicts (-want +got):\n%s", diff)
			}
		})
	}
}

func TestPublishedBytesMeetTheirLimits(t *testing.T) {
	text, err := os.ReadFile("../figures/results/copies.json")
	if err != nil {
		t.Fatal(err)
	}
	var stored struct{ Samples map[string][]float64 }
	if err := json.Unmarshal(text, &stored); err != nil {
		t.Fatal(err)
	}
	for _, ref := range references {
		if !slices.Contains(jobNames(), ref.job) {
			t.Errorf("reference for unknown job %s", ref.job)
		}
		wireMB := measure.SpreadOf(stored.Samples[loggia+", "+ref.job+": MB"])
		if limit := ref.wireMB * imageTolerance; wireMB.N == 0 || wireMB.Median > limit {
			t.Errorf("%s: published %.0f MB, with a limit of %.0f", ref.job, wireMB.Median, limit)
		}
	}
}
