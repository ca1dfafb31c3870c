package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/testing/bench/measure"
)

// stored holds the results of all measurements by name. The templates call its exported methods.
type stored map[string]*results

func (s stored) Results(name string) (*results, error) {
	if s[name] == nil {
		return nil, fmt.Errorf("%s is missing; run make measure NAME=%s", resultsPath(name), name)
	}
	return s[name], nil
}

// Machines names each machine that has produced results.
func (s stored) Machines() string {
	var machines []string
	for _, r := range s {
		machines = append(machines, fmt.Sprintf("%d cores (%s)", r.Machine.CPUs, r.Machine.Model))
	}
	slices.Sort(machines)
	return strings.Join(slices.Compact(machines), " or ")
}

// link is a column of the table of links.
type link struct{ Name, Measurement, Title string }

func (stored) Links() []link {
	return []link{
		{"long", "long-links", "200 ms"},
		{"cloud", "short-links", "40 ms"},
		{"lossy", "long-links", "20 Mbit/s with 1% loss"},
		{"near", "short-links", "no delay"},
	}
}

// comparison is Loggia's time for a job, relative to that of another tool.
type comparison struct {
	Job, Tool string
	Ratio     ratio
}

type linkRow struct {
	Title string
	Cells []comparison
}

func (s stored) LinkRows() (rows []linkRow, err error) {
	for _, job := range measure.LinkJobs {
		row := linkRow{Title: strings.ToUpper(job.Name[:1]) + job.Name[1:]}
		for _, l := range s.Links() {
			times, err := s.timeRatio(l.Measurement, l.Name+", loggia, "+job.Name, l.Name+", s5cmd, "+job.Peer)
			if err != nil {
				return nil, err
			}
			described := fmt.Sprintf("%s (random data, %s)", strings.ReplaceAll(job.Name, "far ", ""), l.Title)
			row.Cells = append(row.Cells, comparison{described, "`s5cmd`", times})
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// copyJob is a row of the table of copies.
type copyJob struct {
	Name, Title string
	Plain       bool // the plain copy runs it too
}

// ResultsOfCopy returns the results that hold a job of the benchmark peers.
func (s stored) ResultsOfCopy(job string) (*results, error) { return s.Results(measurementOfCopy(job)) }

func measurementOfCopy(job string) string {
	if strings.HasSuffix(job, "-v2b") {
		return "upgrade"
	}
	return "copies"
}

func (stored) CopyJobs() []copyJob {
	return []copyJob{
		{"publish-v1", "Publish", true},
		{"publish-v2", "Publish a rebuild", false},
		{"publish-v2b", "Publish an in-place upgrade", false},
		{"replicate-v1", "Replicate", true},
		{"replicate-v2", "Replicate a rebuild", false},
		{"replicate-v2b", "Replicate an in-place upgrade", false},
		{"pull-v1", "Pull", true},
		{"pull-v2-with-v1", "Pull a rebuild, seeded", false},
	}
}

// Worst returns the job of the tables of copies and links in which Loggia is slowest beside another tool.
func (s stored) Worst() (comparison, error) {
	rows, err := s.LinkRows()
	if err != nil {
		return comparison{}, err
	}
	var all []comparison
	for _, row := range rows {
		all = append(all, row.Cells...)
	}
	for _, job := range s.CopyJobs() {
		tools := []struct{ name, title string }{{"zstd-pipe", "the zstd pipe"}, {"mc", "a plain copy"}}
		if !job.Plain {
			tools = tools[:1]
		}
		for _, tool := range tools {
			times, err := s.timeRatio(measurementOfCopy(job.Name), "loggia, "+job.Name, tool.name+", "+job.Name)
			if err != nil {
				return comparison{}, err
			}
			all = append(all, comparison{strings.ToLower(job.Title), tool.title, times})
		}
	}
	return slices.MaxFunc(all, func(a, b comparison) int { return cmp.Compare(a.Ratio, b.Ratio) }), nil
}

func (s stored) timeRatio(measurement, job, otherJob string) (ratio, error) {
	r, err := s.Results(measurement)
	if err != nil {
		return 0, err
	}
	own, ownErr := r.Of("%s: s", job)
	other, otherErr := r.Of("%s: s", otherJob)
	if err := errors.Join(ownErr, otherErr); err != nil {
		return 0, err
	}
	return own.Over(other)
}
