package main

import (
	"fmt"
	"math"
	"slices"

	"loggia/testing/bench/measure"
)

// The limits and goals.
const (
	maxGrowth           = 1.5 // of the CPU time of a transfer, and of the CPU time per TB of maintenance
	maxReads            = 50_000
	maxCollectionPerTB  = 180 // CPU-seconds
	maxFirstByteSeconds = 2
	maxUploadsMiB       = 256
	maxOpenFiles        = 500
	maxNBDMB            = 5
	maxNBDMiB           = 200
)

// judgment is a row that has succeeded in one stage.
type judgment struct {
	verdicts *measure.Verdicts
	row      string
	stage    *stage
	smaller  []*stage // the earlier stages of the same kind, smallest first
	cost
}

func (j judgment) name(what string) string { return fmt.Sprintf("%s, %v: %s", j.row, j.stage, what) }

func mebibytes(n int64) float64 { return float64(n) / (1 << 20) }

// result returns the cost of a row, and whether the row has succeeded.
func (st *stage) result(row string) (cost, bool) {
	c, ok := st.Costs[row]
	return c, ok && c.Failure == ""
}

func (c cost) secondsPerTB() float64 { return c.CPU.Seconds() / c.GB * 1000 }

func judgeRestart(j judgment) {
	j.verdicts.Goal(j.name("time to the first byte"), j.Wall.Seconds(), maxFirstByteSeconds, "s")
}

func judgeUploads(j judgment) {
	j.verdicts.AtMost(j.name("memory"), mebibytes(j.Peak), maxUploadsMiB, "MiB")
	j.verdicts.AtMost(j.name("open files"), float64(j.Files), maxOpenFiles, "")
}

func judgeReads(j judgment) { j.verdicts.AtMost(j.name("reads"), float64(j.Reads), maxReads, "") }

func judgeNBD(j judgment) {
	j.verdicts.AtMost(j.name("received"), float64(j.ClientReceived)/1e6, maxNBDMB, "MB")
	j.verdicts.AtMost(j.name("memory of loggia nbd"), mebibytes(j.ClientPeak), maxNBDMiB, "MiB")
	j.verdicts.AtMost(j.name("memory of the node"), mebibytes(j.Peak), maxNBDMiB, "MiB")
}

// judgeConstant compares the CPU time with that in the empty store.
func judgeConstant(j judgment) {
	if len(j.smaller) == 0 {
		return
	}
	growth := math.NaN()
	if empty, ok := j.smaller[0].result(j.row); ok {
		growth = j.CPU.Seconds() / empty.CPU.Seconds()
	}
	j.verdicts.Goal(j.name("CPU time relative to an empty store"), growth, maxGrowth, "x")
}

// judgeLinear compares the CPU time per TB with that of the previous size. The empty store does not count as one,
// because its fixed costs would hide any growth.
func judgeLinear(j judgment) {
	if len(j.smaller) == 0 || j.smaller[len(j.smaller)-1].GB == 0 {
		return
	}
	previous := j.smaller[len(j.smaller)-1]
	growth := math.NaN()
	if c, ok := previous.result(j.row); ok {
		growth = j.secondsPerTB() / c.secondsPerTB()
	}
	j.verdicts.Goal(j.name(fmt.Sprint("CPU time per TB relative to ", previous)), growth, maxGrowth, "x")
}

func judgeCollection(j judgment) {
	if j.stage.GB > 0 {
		j.verdicts.Goal(j.name("CPU time per TB"), j.secondsPerTB(), maxCollectionPerTB, "s")
	}
	judgeLinear(j)
}

// judge records the verdicts of a run. release has some of the stages of current.
func judge(verdicts *measure.Verdicts, o options, current, release []*stage) {
	smaller := map[bool][]*stage{} // by stage.Disk
	for _, st := range current {
		repeated := slices.IndexFunc(release, func(old *stage) bool { return old.GB == st.GB && old.Disk == st.Disk })
		rows := st.rows(o.rows)
		var succeeded float64
		for _, r := range rows {
			c, ok := st.result(r.name)
			if !ok {
				continue
			}
			succeeded++
			j := judgment{verdicts: verdicts, row: r.name, stage: st, smaller: smaller[st.Disk], cost: c}
			if r.judge != nil {
				r.judge(j)
			}
			if repeated >= 0 && !r.current {
				judgeAgainstRelease(j, release[repeated])
			}
		}
		verdicts.AtLeast(fmt.Sprint(st, ": rows that succeeded"), succeeded, float64(len(rows)), "")
		smaller[st.Disk] = append(smaller[st.Disk], st)
	}
	if len(release) < len(current) {
		verdicts.Skip(fmt.Sprintf("ratios to the release above %d GB", releaseGB), "it repeats only the smaller stages")
	}
	if len(o.sizes) == 1 || len(o.disks) == 1 {
		verdicts.Skip("linear growth", "it needs two values of -sizes, or of -disks")
	}
}

func judgeAgainstRelease(j judgment, release *stage) {
	old, ok := release.result(j.row)
	if !ok {
		j.verdicts.Skip(j.name("ratio to the release"), "the release failed at this job, or did not get that far")
		return
	}
	// A job can cost less than one tick, and 0 would count as not measured.
	const tick = 0.01
	j.verdicts.OnceOfRelease(j.name("CPU time"), max(j.CPU.Seconds(), tick), max(old.CPU.Seconds(), tick), measure.Seconds)
}
