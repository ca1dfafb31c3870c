package main

import (
	"fmt"
	"os"
	"strings"

	"loggia/testing/bench/measure"
)

// reference holds the figures of one job from which its goals follow. A slower run never raises them.
type reference struct {
	job      string
	ofPipe   float64 // Loggia's time divided by that of zstd -1 piped to mc
	ofRestic float64 // Loggia's time divided by restic's
	wireMB   float64
}

var references = []reference{
	{"publish-v1", 0.95, 0.62, 397},
	{"publish-v2", 0.53, 0.44, 183},
	{"replicate-v1", 0.94, 0.18, 399},
	{"replicate-v2", 0.39, 0.12, 183},
	{"pull-v1", 1.35, 0.55, 406},
	{"pull-v2-with-v1", 0.88, 0.60, 184},
}

// Factors by which a result may exceed what it is compared with.
const (
	timeTolerance  = 4.0 / 3 // time ratios differ by a third between machines
	imageTolerance = 1.10    // the images change with Debian's archive
)

// Limits that do not depend on the machine.
const (
	maxReplicaV2b    = 24e6 // bytes
	maxRandStored    = 1.02 // of the image's size
	mostMemory       = 256 << 20
	maxPulledOfDelta = 1.1 // of the bytes that replicating the same change transfers
)

const sparseGoal = 1.2 // of the time for a dense file with the same data

// of lists the results of a job by a tool, in the order of repetitions.
func (b *bench) of(job, tool string) []result {
	var all []result
	for _, r := range b.Results {
		if r.Job == job && r.Tool == tool {
			all = append(all, r)
		}
	}
	return all
}

// ratio divides Loggia's result in a job by that of another tool or job, for each repetition.
func (b *bench) ratio(mine, other []result, number func(result) float64) measure.Spread {
	var all []float64
	for _, m := range mine {
		for _, o := range other {
			if m.Rep == o.Rep && number(o) > 0 {
				all = append(all, number(m)/number(o))
			}
		}
	}
	return measure.SpreadOf(all)
}

func wireBytes(r result) float64 { return float64(r.Cost.WireBytes()) }

func wireMB(r result) float64 { return wireBytes(r) / 1e6 }

func cpuSeconds(r result) float64 { return r.Cost.AllCPU().Seconds() }

// grown returns the bytes that a publish added to its tool's store.
func (b *bench) grown(r result) float64 {
	var before int64
	for _, o := range b.Results {
		if o.Tool != r.Tool || o.Rep != r.Rep || !strings.HasPrefix(o.Job, publish) {
			continue
		}
		if o.Job == r.Job {
			break
		}
		before = o.Stored
	}
	return float64(r.Stored - before)
}

// has reports whether a job is selected.
func (b *bench) has(job string) bool {
	for _, j := range b.jobs {
		if j.Name == job {
			return true
		}
	}
	return false
}

// matchesReference reports whether this run has the setup that the reference figures were measured with.
func (b *bench) matchesReference() bool { return b.Store == "minio" && !b.small }

// judge records the verdicts for the selected jobs.
func (b *bench) judge() {
	for _, ref := range references {
		if !b.has(ref.job) {
			continue
		}
		if b.matchesReference() {
			b.judgeTime(ref.job, "zstd-pipe", ref.ofPipe)
			b.judgeTime(ref.job, "restic", ref.ofRestic)
		}
		switch {
		case b.baseline != "":
			b.ofRelease(ref.job, "time", result.seconds, measure.Repeated, measure.Seconds)
			b.ofRelease(ref.job, "CPU time", cpuSeconds, measure.Steady, measure.Seconds)
			b.ofRelease(ref.job, "bytes", wireMB, measure.SameBytes, measure.Megabytes)
		case b.matchesReference():
			b.AtMost(ref.job+": bytes transferred", measure.Over(b.of(ref.job, loggia), wireMB).Median, ref.wireMB*imageTolerance, "MB")
		}
	}
	b.judgeBytes()
	b.judgeMemory()
}

// ofRelease judges a job by the repetitions in which both binaries ran. Those of -earlier may lack the release.
func (b *bench) ofRelease(job, what string, number func(result) float64, factor float64, q measure.Quantity) {
	var mine, old []float64
	for _, m := range b.of(job, b.comparedRow()) {
		for _, o := range b.of(job, release) {
			if m.Rep == o.Rep {
				mine = append(mine, number(m))
				old = append(old, number(o))
			}
		}
	}
	b.OfRelease(job+": "+what, mine, old, factor, q)
}

// selected reports whether -tools includes a tool. If it is selected but not installed, its verdicts say "not measured".
func (b *bench) selected(tool string) bool {
	_, installed := b.Tools[tool]
	_, missing := b.Missing[tool]
	return installed || missing
}

func (b *bench) judgeTime(job, peer string, expected float64) {
	if !b.selected(peer) {
		return
	}
	got := b.ratio(b.of(job, loggia), b.of(job, peer), result.seconds)
	b.Goal(job+": time relative to "+peer, got.Median, expected*timeTolerance, "")
	b.Explain(fmt.Sprintf("reference %.2f, repetitions %.2f to %.2f", expected, got.Min, got.Max))
}

func (b *bench) judgeBytes() {
	wire := func(job string) float64 { return measure.Over(b.of(job, loggia), wireBytes).Median }
	if b.has("replicate-v2b") {
		b.AtMost("replicate-v2b: MB over the wire", wire("replicate-v2b")/1e6, maxReplicaV2b/1e6, "MB")
	}
	if b.has("pull-v2-with-v1") && b.has("replicate-v2") {
		b.AtMost("pull-v2-with-v1: bytes over the wire, in those of replicate-v2", wire("pull-v2-with-v1")/wire("replicate-v2"), maxPulledOfDelta, "")
	}
	if info, err := os.Stat(b.image("rand")); err == nil && b.has("publish-rand") {
		b.AtMost("publish-rand: bytes stored, in those of the image", measure.Over(b.of("publish-rand", loggia), b.grown).Median/float64(info.Size()), maxRandStored, "")
	}
	if b.has("publish-rand") && b.Store != "filesystem" && b.selected("mc") {
		b.AtMost("publish-rand: bytes over the wire, in those of mc", b.ratio(b.of("publish-rand", loggia), b.of("publish-rand", "mc"), wireBytes).Median, maxRandStored, "")
	}
	for _, step := range []string{publish, pull} {
		if b.has(step + "-sparse") {
			got := b.ratio(b.of(step+"-sparse", loggia), b.of(step+"-solid", loggia), result.seconds).Median
			b.Goal(step+"-sparse: time of 20 GiB with 1 GiB of data, in that of a 1 GiB file", got, sparseGoal, "")
			b.ofRelease(step+"-sparse", "time", result.seconds, measure.Repeated, measure.Seconds)
		}
	}
}

func (b *bench) judgeMemory() {
	var command, node int64
	for _, r := range b.Results {
		if r.Tool == loggia {
			command, node = max(command, r.Cost.RSS), max(node, nodeRSS(r))
		}
	}
	if command > 0 {
		b.AtMost("peak memory of the command over all jobs", float64(command)/(1<<20), mostMemory>>20, "MiB")
		b.AtMost("peak memory of a node over all jobs", float64(node)/(1<<20), mostMemory>>20, "MiB")
	}
}
