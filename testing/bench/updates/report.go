package main

import (
	"errors"
	"fmt"
	"io"

	"loggia/testing/bench/measure"
)

// results are the costs of one update, by job.
type results struct {
	Update string          `json:"update"`
	Data   int64           `json:"data"`   // bytes of the old disk, without holes
	Stored int64           `json:"stored"` // bytes of the source's store before the update
	Costs  map[string]cost `json:"costs"`
}

type report struct {
	Machine measure.Machine `json:"machine"`
	Results []results       `json:"results"`
	measure.Verdicts
}

func (r *report) add(found results) {
	r.Results = append(r.Results, found)
	for job, c := range found.Costs {
		name := found.Update + ", " + job
		measure.Record(name+": MB", float64(c.Network)/1e6)
		measure.Record(name+": MB written", float64(c.Written)/1e6)
		measure.Record(name+": CPU-s", c.CPU.Seconds())
		measure.Record(name+": s", c.Wall.Seconds())
	}
	r.judgeBytes(found)
	r.judgeRatios(found)
}

// judgeBytes checks the limits, which hold on any machine.
func (r *report) judgeBytes(found results) {
	percent := func(job, what string, bytes func(cost) int64, whole int64, limit float64, of string) {
		if c, ran := found.Costs[job]; ran {
			r.AtMost(fmt.Sprintf("%s, %s: %s", found.Update, job, what), 100*float64(bytes(c))/float64(whole), limit, "% of "+of)
		}
	}
	network := func(c cost) int64 { return c.Network }
	written := func(c cost) int64 { return c.Written }
	percent(jobPullCurrent, "network", network, found.Stored, 1, "the stored bytes")
	percent(jobPullCurrent, "written", written, found.Data, 1, "the data")
	if found.Update == smallUpdate {
		percent(jobImport, "network", network, found.Stored, 10, "the stored bytes")
		percent(jobAgent, "written", written, found.Data, 2, "the data")
	}
}

// judgeRatios records the goals that compare two jobs.
func (r *report) judgeRatios(found results) {
	ratio := func(job, other, what string, value func(cost) float64, goal float64) {
		own, ran := found.Costs[job]
		if theirs, ranToo := found.Costs[other]; ran && ranToo {
			r.Goal(fmt.Sprintf("%s, %s: %s relative to %s", found.Update, job, what, other), value(own)/value(theirs), goal, "")
		}
	}
	for _, job := range []string{jobPull, jobAgent} {
		for _, peer := range []string{jobRsync, jobCasync} {
			ratio(job, peer, "time", func(c cost) float64 { return c.Wall.Seconds() }, 0.5)
			ratio(job, peer, "bytes", func(c cost) float64 { return float64(c.Network) }, 1)
		}
	}
	nodesCPU := func(c cost) float64 { return c.NodesCPU.Seconds() }
	ratio(jobImport, jobVerify, "CPU time", func(c cost) float64 { return c.CPU.Seconds() }, 1)
	ratio(jobNBDCopy, jobFill, "nodes' CPU time", nodesCPU, 3.5)
	ratio(jobFeedKnown, jobFeed, "nodes' CPU time", nodesCPU, 0.6)
}

func (r *report) print(out io.Writer) error {
	var errs []error
	for _, found := range r.Results {
		t := measure.Table{Head: []string{found.Update, "network MB", "written MB", "stores MB", "CPU s", "nodes' CPU s", "s"}}
		for _, j := range allJobs {
			if c, ran := found.Costs[j.name]; ran {
				t.Row(j.name, fmt.Sprintf("%.2f", float64(c.Network)/1e6), measure.MB(c.Written), measure.MB(c.Stores),
					fmt.Sprintf("%.2f", c.CPU.Seconds()), fmt.Sprintf("%.2f", c.NodesCPU.Seconds()), fmt.Sprintf("%.1f", c.Wall.Seconds()))
			}
		}
		fmt.Fprintf(out, "\n%s MB of data, stored in %s MB\n", measure.MB(found.Data), measure.MB(found.Stored))
		errs = append(errs, t.Print(out))
	}
	return errors.Join(append(errs, r.Print(out))...)
}
