package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"strings"

	"loggia/testing/bench/measure"
)

// goal is a row of the table of what Loggia must reach: its time in a job as a part of a peer's.
type goal struct {
	job   string
	peer  string
	most  float64
	their string // the peer's job, where it is another
	least string // the part that does the least of what the job has to; no lower bound, as Loggia can be faster
}

var timeGoals = []goal{
	{job: "publish-v1", peer: "zstd-pipe", most: 1.05, least: passed},
	{job: "publish-v1", peer: "kopia", most: 0.51, least: passed},
	{job: "publish-v1", peer: "restic", most: 0.42, least: passed},
	{job: "publish-v2", peer: "restic", most: 0.36, least: passed},
	{job: "publish-v2", peer: "zstd-pipe", most: 0.6, least: passed},
	{job: "replicate-v1", peer: "kopia", most: 0.85, least: beside},
	{job: "replicate-v2", peer: "kopia", most: 0.45, least: beside},
	{job: "pull-v1", peer: "zstd-pipe", most: 0.85, least: handed},
	{job: "pull-v1-links", peer: "zstd-pipe", most: 0.75, their: "pull-v1", least: opened},
	{job: "pull-v2-with-v1", peer: "zstd-pipe", most: 0.65, least: opened},
	{job: "publish-rand", peer: "mc", most: 1 / 0.9, least: chunked}, // at least 0.9 of the speed of a plain multipart copy
}

// standIn is a peer's time in times of the zstd pipe's, measured on two cores and MinIO: it plays the
// part of a peer that is not installed.
var standIn = map[string]map[string]float64{
	"publish-v1":   {"kopia": 2.05, "restic": 2.5},
	"publish-v2":   {"restic": 1.6, "kopia": 2.5},
	"replicate-v1": {"kopia": 1.0},
	"replicate-v2": {"kopia": 1.1, "restic": 3.6},
}

// Goals that are no part of a peer's time.
const (
	mostV2Bytes       = 0.75 // of restic's, in a publish
	mostReplicaV2     = 0.71 // of restic's, in a copy; it was 175 MB for the first images
	mostOfDesync      = 0.87 // the same of desync's
	mostReplicaV2b    = 24e6
	mostRandStored    = 1.02 // of its size
	mostSparse        = 1.2  // of the time of a file of the same data
	mostMemory        = 256 << 20
	mostPulledOfDelta = 1.1 // of what a replication of the delta moves: only what is new is read
)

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

// ratio is what Loggia's number in a job is of another tool's, or in another job, repetition by repetition.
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

// busy is the share of all processors' time that a job's command and servers used: near 1, only less work makes it faster.
func (b *bench) busy(r result) float64 {
	return r.Cost.AllCPU().Seconds() / r.seconds() / float64(b.Machine.CPUs)
}

// grown is by how many bytes a publish made its tool's store grow.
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

// has says whether a job was asked for.
func (b *bench) has(job string) bool {
	for _, j := range b.jobs {
		if j.Name == job {
			return true
		}
	}
	return false
}

// judge holds Loggia to its goals in the jobs that were asked for.
func (b *bench) judge() {
	for _, g := range timeGoals {
		if b.has(g.job) {
			b.judgeTime(g)
		}
	}
	b.judgeBytes()
	b.judgeMemory()
}

// judgeTime also says what the part that does the least takes of the same peer's time.
func (b *bench) judgeTime(g goal) {
	if g.peer == "mc" && b.Tools["mc"] == "" {
		g.peer = "rclone" // which copies to directories, too
	}
	if b.Store == "filesystem" { // only its node reads a region's folder
		switch g.least {
		case beside:
			g.least = relayed
		case opened:
			g.least = handed
		}
	}
	their := cmp.Or(g.their, g.job)
	of := func(mine []result) float64 { return b.ratio(mine, b.of(their, g.peer), result.seconds).Median }
	mine, name := b.of(g.job, loggia), fmt.Sprintf("%s: time, in that of %s", g.job, g.peer)
	got := of(mine)
	if part, ok := standIn[g.job][g.peer]; ok && math.IsNaN(got) {
		got = b.ratio(mine, b.of(g.job, "zstd-pipe"), result.seconds).Median / part
		name += fmt.Sprintf(" (not here: %.2f of the zstd pipe's)", part)
	}
	b.AtMost(name, got, g.most, "")
	var notes []string
	if all := b.ratio(mine, b.of(their, g.peer), result.seconds); all.Min < all.Max {
		notes = append(notes, fmt.Sprintf("repetitions %.2f to %.2f", all.Min, all.Max))
	}
	if busy := measure.Over(mine, b.busy).Median; busy > 0 {
		notes = append(notes, fmt.Sprintf("processors %.0f %% busy", 100*busy))
	}
	if part := of(b.of(their, g.least)); part > 0 {
		notes = append(notes, fmt.Sprintf("%s takes %.2f", g.least, part))
	}
	if part := of(b.of(nothingNew, loggia)); part > 0 && strings.HasPrefix(g.job, replicate) {
		notes = append(notes, fmt.Sprintf("a copy that brings nothing %.2f", part))
	}
	b.Explain(strings.Join(append(notes, b.promises(g, mine)...), ", "))
}

// promises says what a goal's time is without the promise that only one side makes: nobody believes a client of Loggia's, and what was pulled
// is there after a power cut.
func (b *bench) promises(g goal, mine []result) []string {
	their := cmp.Or(g.their, g.job)
	if part := b.ratio(b.of(g.job, alone), b.of(their, g.peer), result.seconds).Median; part > 0 && strings.HasPrefix(g.job, publish) {
		return []string{fmt.Sprintf("%s, whose word is believed, %.2f", alone, part)}
	}
	if !strings.HasPrefix(g.job, pull) {
		return nil
	}
	var notes []string
	if part := b.ratio(mine, b.of(their, synced), result.seconds).Median; part > 0 {
		notes = append(notes, fmt.Sprintf("in that of %s, which also waits for the disk: %.2f", synced, part))
	}
	if part := b.ratio(b.of(g.job, hasty), b.of(their, g.peer), result.seconds).Median; part > 0 {
		notes = append(notes, fmt.Sprintf("%s, which does not either, takes %.2f", hasty, part))
	}
	return notes
}

func (b *bench) judgeBytes() {
	wire := func(job string) float64 { return measure.Over(b.of(job, loggia), wireBytes).Median }
	peers := b.Store != "filesystem" // which peers write to without a line
	if b.has("publish-v2") && peers {
		b.AtMost("publish-v2: bytes over the wire, in restic's", b.ratio(b.of("publish-v2", loggia), b.of("publish-v2", "restic"), wireBytes).Median, mostV2Bytes, "")
	}
	if b.has("replicate-v2") && peers {
		mine := b.of("replicate-v2", loggia)
		b.AtMost("replicate-v2: bytes over the wire, in restic's", b.ratio(mine, b.of("replicate-v2", "restic"), wireBytes).Median, mostReplicaV2, "")
		if theirs := b.of("replicate-v2", "desync"); len(theirs) > 0 { // nothing plays its part
			b.AtMost("replicate-v2: bytes over the wire, in desync's", b.ratio(mine, theirs, wireBytes).Median, mostOfDesync, "")
		}
	}
	if b.has("replicate-v2b") {
		b.AtMost("replicate-v2b: MB over the wire", wire("replicate-v2b")/1e6, mostReplicaV2b/1e6, "MB")
	}
	if b.has("pull-v2-with-v1") && b.has("replicate-v2") {
		b.AtMost("pull-v2-with-v1: bytes over the wire, in those of replicate-v2", wire("pull-v2-with-v1")/wire("replicate-v2"), mostPulledOfDelta, "")
	}
	if info, err := os.Stat(b.image("rand")); err == nil && b.has("publish-rand") {
		b.AtMost("publish-rand: bytes stored, in those of the image", measure.Over(b.of("publish-rand", loggia), b.grown).Median/float64(info.Size()), mostRandStored, "")
	}
	if b.has("publish-rand") && peers {
		b.AtMost("publish-rand: bytes over the wire, in those of mc", b.ratio(b.of("publish-rand", loggia), b.of("publish-rand", "mc"), wireBytes).Median, mostRandStored, "")
	}
	for _, step := range []string{publish, pull} {
		if b.has(step + "-sparse") {
			got := b.ratio(b.of(step+"-sparse", loggia), b.of(step+"-solid", loggia), result.seconds).Median
			b.AtMost(step+"-sparse: time of 20 GiB with 1 GiB of data, in that of a 1 GiB file", got, mostSparse, "")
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
