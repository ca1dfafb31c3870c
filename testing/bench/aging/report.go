package main

import (
	"bytes"
	"fmt"
	"io"

	"loggia/testing/bench/measure"
)

// stage is the state of a history after some builds.
type stage struct {
	Mode    mode       `json:"mode"`
	Builds  int        `json:"builds"`
	Fresh   reads      `json:"fresh"`
	With    siteResult `json:"defragmented"`
	Without siteResult `json:"notDefragmented"`
}

// reference is what a row is compared with.
type reference int

const (
	freshStore reference = iota
	notDefragmented
)

// row is a figure of a region, and its limit as a multiple of the reference.
type row struct {
	name      string
	value     func(regionResult) float64
	reference reference
	limit     float64 // 0: not judged
	timed     bool
}

func megabytes(n int64) float64 { return float64(n) / 1e6 }

var rows = []row{
	{name: "download, requests", limit: 2, value: func(r regionResult) float64 { return float64(r.Download.Requests) }},
	{name: "download, MB", limit: 1.15, value: func(r regionResult) float64 { return megabytes(r.Download.Bytes) }},
	{name: "download at 200 ms, s", limit: 1.25, timed: true, value: func(r regionResult) float64 { return r.FarDownload.Seconds }},
	{name: "direct pull, requests", limit: 4, value: func(r regionResult) float64 { return float64(r.DirectPull.Requests) }},
	{name: "new site, requests", limit: 2, value: func(r regionResult) float64 { return float64(r.Fill.Requests) }},
	{name: "oldest version, requests", reference: notDefragmented, limit: 1,
		value: func(r regionResult) float64 { return float64(r.Oldest.Requests) }},
	{name: "oldest version, MB", reference: notDefragmented, limit: 1,
		value: func(r regionResult) float64 { return megabytes(r.Oldest.Bytes) }},
	{name: "written by GC, MB", reference: notDefragmented,
		value: func(r regionResult) float64 { return megabytes(r.Written) }},
	{name: "stored on average, MB", reference: notDefragmented, limit: 1.05,
		value: func(r regionResult) float64 { return megabytes(r.MeanStored) }},
	{name: "stored now, MB", reference: notDefragmented, value: func(r regionResult) float64 { return megabytes(r.Stored) }},
	{name: "runs that defragmented", reference: notDefragmented, value: func(r regionResult) float64 { return float64(r.Rewrites) }},
}

// writtenLimit is how much garbage collection may write for each build, as a percentage of the disk's stored size. That
// size is what a download reads from a fresh store.
const writtenLimit = 15

// sentLimit is how much more the regions may send to each other with defragmentation.
const sentLimit = 1.02

func (s stage) String() string { return fmt.Sprintf("%s, %d builds", s.Mode, s.Builds) }

// print writes the stage's table in one piece, because the histories run concurrently.
func (s stage) print(out io.Writer) error {
	table := measure.Table{Head: []string{s.String(), "fresh", "home, off", "home, on", "replica, off", "replica, on"}}
	cell := func(value float64) string { return fmt.Sprintf("%.1f", value) }
	for _, r := range rows {
		cells := []any{r.name, ""}
		if r.reference == freshStore {
			cells[1] = cell(r.value(regionResult{reads: s.Fresh}))
		}
		for _, region := range []string{home, replica} {
			cells = append(cells, cell(r.value(s.Without.Regions[region])), cell(r.value(s.With.Regions[region])))
		}
		table.Row(cells...)
	}
	table.Row("sent between regions, MB", "", "", "", measure.MB(s.Without.Sent), measure.MB(s.With.Sent))
	var text bytes.Buffer
	if err := table.Print(&text); err != nil {
		return err
	}
	_, err := fmt.Fprintln(out, &text)
	return err
}

// record offers the stage's table to the manual.
func (s stage) record() {
	measure.Record(fmt.Sprint(s, ", off: sent, MB"), megabytes(s.Without.Sent))
	measure.Record(fmt.Sprint(s, ", on: sent, MB"), megabytes(s.With.Sent))
	for _, r := range rows {
		if r.reference == freshStore {
			measure.Record(fmt.Sprintf("%v, fresh: %s", s, r.name), r.value(regionResult{reads: s.Fresh}))
		}
		for _, region := range []string{home, replica} {
			measure.Record(fmt.Sprintf("%v, %s, off: %s", s, region, r.name), r.value(s.Without.Regions[region]))
			measure.Record(fmt.Sprintf("%v, %s, on: %s", s, region, r.name), r.value(s.With.Regions[region]))
		}
	}
}

func (s stage) judge(v *measure.Verdicts, timed bool) {
	for _, region := range []string{home, replica} {
		written := 100 * float64(s.With.Regions[region].Written) / float64(s.Builds) / float64(s.Fresh.Download.Bytes)
		v.AtMost(fmt.Sprintf("%v, %s: written by GC for each build", s, region), written, writtenLimit, "% of the stored disk")
		for _, r := range rows {
			name := fmt.Sprintf("%v, %s: %s", s, region, r.name)
			base, unit := r.value(regionResult{reads: s.Fresh}), "times a fresh store"
			if r.reference == notDefragmented {
				base, unit = r.value(s.Without.Regions[region]), "times without defragmentation"
			}
			ratio := r.value(s.With.Regions[region]) / base
			switch {
			case r.limit == 0:
			case r.timed && !timed:
				v.Skip(name, "-far is off")
			case r.timed:
				v.Goal(name, ratio, r.limit, unit)
			default:
				v.AtMost(name, ratio, r.limit, unit)
			}
		}
	}
	v.AtMost(fmt.Sprint(s, ": sent between regions"), float64(s.With.Sent)/float64(s.Without.Sent), sentLimit, "times without defragmentation")
}
