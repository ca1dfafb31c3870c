// Command formats measures publishes, imports, pulls and feed downloads in vendors' formats, beside qemu-img, xz, curl and
// the last release. It also measures how the cost of each format grows with the disk.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

// The builds that are compared.
const (
	current = "loggia"
	release = "release"
)

type bench struct {
	loggia, baseline, images, out, work, disk string
	reps                                      int
	selected                                  *regexp.Regexp

	inputs   inputs
	results  []result
	growth   []growthResult
	verdicts measure.Verdicts
}

func main() {
	b := bench{selected: regexp.MustCompile("")}
	flag.StringVar(&b.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.baseline, "baseline", "", "the binary of the last release; empty: speed is not judged")
	flag.StringVar(&b.images, "images", "", "directory with v1.raw; the input files are kept below it")
	flag.StringVar(&b.out, "out", "bin/bench/formats", "directory for formats.json and growth.json")
	flag.StringVar(&b.work, "work", "/dev/shm", "directory on tmpfs, with room for 6 GiB")
	flag.StringVar(&b.disk, "disk", "/var/tmp", "directory on a disk's file system, for the growth rows")
	flag.IntVar(&b.reps, "reps", 3, "repetitions")
	flag.TextVar(b.selected, "jobs", b.selected, "regular expression that selects jobs by name")
	rows := flag.String("rows", "jobs", "jobs, growth or both, separated by a comma")
	clusterlab.Main("formats", func(ctx context.Context) error {
		flag.Parse()
		return b.run(ctx, strings.Split(*rows, ","))
	})
}

func (b *bench) run(ctx context.Context, rows []string) (err error) {
	parts := map[string]func(context.Context) error{"jobs": b.runJobs, "growth": b.runGrowth}
	if b.images == "" || b.reps < 1 || slices.ContainsFunc(rows, func(row string) bool { return parts[row] == nil }) {
		return errors.New("give -images; -reps must be at least 1, and -rows must name jobs or growth")
	}
	if b.baseline, err = b.verdicts.UseBaseline(b.baseline); err != nil {
		return err
	}
	for _, path := range []*string{&b.loggia, &b.images, &b.work, &b.disk} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	if b.inputs, err = newInputs(filepath.Join(b.images, "v1.raw")); err != nil {
		return err
	}
	if b.work, err = os.MkdirTemp(b.work, "loggia-formats-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.work)

	for _, row := range rows {
		if err := parts[row](ctx); err != nil {
			return err
		}
	}
	if len(b.results)+len(b.growth) == 0 {
		return fmt.Errorf("-jobs %q matches no job", b.selected)
	}
	return errors.Join(b.verdicts.Print(os.Stdout), b.verdicts.Err())
}

func (b *bench) save(name string, results any) error {
	return measure.WriteJSON(filepath.Join(b.out, name), map[string]any{
		"machine": measure.ThisMachine(), "results": results, "verdicts": b.verdicts.All, "notJudged": b.verdicts.NotJudged,
	})
}
