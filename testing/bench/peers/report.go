package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"loggia/testing/bench/measure"
)

// report prints a table for each job and the verdicts, and returns an error if a check or a tool failed.
func (b *bench) report() error {
	fmt.Println("\ntools:")
	for _, name := range slices.Sorted(maps.Keys(b.Tools)) {
		fmt.Printf("  %-13s %s\n", name, b.Tools[name])
	}
	for _, name := range slices.Sorted(maps.Keys(b.Missing)) {
		fmt.Printf("  %-13s left out: %s\n", name, b.Missing[name])
	}
	fmt.Println("\nmedians; MB/s: of the image's data; wire: bytes over the links between client, a and b; CPU: command and servers; RSS: command / Loggia's nodes; ratios: medians over repetitions")
	var errs []error
	for _, j := range b.jobs {
		if err := b.table(j); err != nil {
			errs = append(errs, err)
		}
	}
	fmt.Println()
	if !b.matchesReference() {
		fmt.Println("not compared with the reference figures: they apply to the real images on MinIO")
	}
	b.judge()
	for _, r := range b.Results {
		measure.RecordCost(r.Tool+", "+r.Job, r.Cost, "node-"+regionA, "node-"+regionB)
	}
	errs = append(errs, b.Print(os.Stdout), printElsewhere(os.Stdout, filepath.Dir(b.Out)))
	fmt.Println("numbers:", b.file())
	errs = append(errs, measure.WriteJSON(b.file(), b))
	for _, f := range b.Failures {
		errs = append(errs, errors.New(f))
	}
	return errors.Join(append(errs, b.Err())...)
}

// file returns the path of the results file.
func (b *bench) file() string { return filepath.Join(b.Out, "peers-"+b.Store+".json") }

// table prints a job's tools, the fastest first.
func (b *bench) table(j job) error {
	type row struct {
		tool string
		all  []result
		wall measure.Spread
	}
	var rows []row
	best := ""
	bestWall := math.Inf(1)
	for _, t := range append(slices.Clone(b.tools), tool{Name: loggiaAlone}, tool{Name: release}) {
		all := b.of(j.Name, t.Name)
		if len(all) == 0 {
			continue
		}
		r := row{t.Name, all, measure.Over(all, result.seconds)}
		rows = append(rows, r)
		if isPeer(t.Name) && r.wall.Median < bestWall {
			best, bestWall = t.Name, r.wall.Median
		}
	}
	if len(rows) == 0 {
		return nil
	}
	slices.SortFunc(rows, func(x, y row) int { return cmp.Compare(x.wall.Median, y.wall.Median) })
	t := measure.Table{Head: []string{j.Name, "s", "min", "max", "MB/s", "of best peer", "of zstd pipe", "Loggia / this", "wire MB", "stored MB", "objects", "CPU command", "CPU servers", "RSS MiB", "nodes", "file MB"}}
	for _, r := range rows {
		median := func(number func(result) float64) float64 { return measure.Over(r.all, number).Median }
		t.Row(r.tool, fmt.Sprintf("%.2f", r.wall.Median), fmt.Sprintf("%.2f", r.wall.Min), fmt.Sprintf("%.2f", r.wall.Max), number(median(result.rate), "%.0f"),
			number(b.ratio(r.all, b.of(j.Name, best), result.seconds).Median, "%.2f"), number(b.ratio(r.all, b.of(j.Name, "zstd-pipe"), result.seconds).Median, "%.2f"),
			number(b.ratio(b.of(j.Name, loggia), r.all, result.seconds).Median, "%.2f"),
			number(median(wireBytes)/1e6, "%.1f"), number(median(func(r result) float64 { return float64(r.Stored) })/1e6, "%.1f"), number(median(func(r result) float64 { return float64(r.Objects) }), "%.0f"),
			number(median(func(r result) float64 { return r.Cost.CPU.Seconds() }), "%.2f"), number(median(func(r result) float64 { return (r.Cost.AllCPU() - r.Cost.CPU).Seconds() }), "%.2f"),
			number(median(func(r result) float64 { return float64(r.Cost.RSS) })/(1<<20), "%.0f"), number(median(func(r result) float64 { return float64(nodeRSS(r)) })/(1<<20), "%.0f"),
			number(median(func(r result) float64 { return float64(r.Written) })/1e6, "%.0f"))
	}
	fmt.Println()
	return t.Print(os.Stdout)
}

// number formats a value. A missing value is left blank.
func number(v float64, format string) string {
	if math.IsNaN(v) || v == 0 {
		return ""
	}
	return fmt.Sprintf(format, v)
}
