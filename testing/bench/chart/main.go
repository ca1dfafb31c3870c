// Command chart draws the README's chart from the JSON of the benchmarks peers and links.
//
// It shows every job and link that the files contain, so it cannot leave out the worst one.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"loggia/testing/bench/measure"
)

// result is one run of a job. The benchmark peers sets Tool, and links sets Link and Program.
type result struct {
	Tool, Link, Program, Job string
	Cost                     measure.Cost
}

// panel is a group of bars that have the same other tool.
type panel struct {
	title string
	bars  []bar
}

// bar is Loggia's time for a job, divided by that of the other tool.
type bar struct {
	job   string
	ratio float64
}

// copyJobs are the jobs of the benchmark peers, with their labels.
var copyJobs = []struct{ name, label string }{
	{"publish-v1", "publish"}, {"publish-v2", "publish a rebuild"},
	{"replicate-v1", "replicate"}, {"replicate-v2", "replicate a rebuild"},
	{"pull-v1", "pull"}, {"pull-v2-with-v1", "pull a rebuild, seeded"},
}

var linkTitles = map[string]string{
	"long":   "200 ms round trip, random data",
	"cloud":  "40 ms round trip, random data",
	"lossy":  "20 Mbit/s with 1% loss, random data",
	"near":   "Loopback, random data",
	"busy":   "200 ms round trip, busy machine, random data",
	"debian": "40 ms round trip, Debian image (for s5cmd, its zstd file)",
}

func main() {
	out := flag.String("out", "performance.svg", "the file to write")
	flag.Parse()
	if err := run(*out, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "chart:", err)
		os.Exit(1)
	}
}

func run(out string, files []string) error {
	var all []result
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("%w; run make bench NAME=peers and NAME=links first", err)
		}
		var found struct{ Results []result }
		if err := json.Unmarshal(text, &found); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, found.Results...)
	}

	panels := slices.DeleteFunc(append([]panel{copies(all)}, links(all)...), func(p panel) bool { return len(p.bars) == 0 })
	if len(panels) == 0 {
		return errors.New("the files have no job that both Loggia and the zstd pipe or s5cmd have run")
	}
	return os.WriteFile(out, []byte(draw(panels)), 0o644)
}

func copies(all []result) panel {
	p := panel{title: "Debian images, beside zstd -1 piped to mc"}
	for _, job := range copyJobs {
		p.add(job.label, median(all, result{Tool: "loggia", Job: job.name}), median(all, result{Tool: "zstd-pipe", Job: job.name}))
	}
	return p
}

func links(all []result) (panels []panel) {
	var seen []string
	for _, r := range all {
		if r.Link == "" || slices.Contains(seen, r.Link) {
			continue
		}
		seen = append(seen, r.Link)

		p := panel{title: linkTitles[r.Link] + ", beside s5cmd"}
		for _, job := range measure.LinkJobs {
			own := median(all, result{Link: r.Link, Program: "loggia", Job: job.Name})
			p.add(job.Name, own, median(all, result{Link: r.Link, Program: "s5cmd", Job: job.Peer}))
		}
		panels = append(panels, p)
	}
	return panels
}

// add adds a bar if both times have been measured.
func (p *panel) add(job string, own, other float64) {
	if own > 0 && other > 0 {
		p.bars = append(p.bars, bar{job, own / other})
	}
}

// median returns the median seconds of the results that equal like apart from their cost, or NaN if there are none.
func median(all []result, like result) float64 {
	var seconds []float64
	for _, r := range all {
		if r.Tool == like.Tool && r.Link == like.Link && r.Program == like.Program && r.Job == like.Job {
			seconds = append(seconds, r.Cost.Wall.Seconds())
		}
	}
	return measure.SpreadOf(seconds).Median
}
