// Command large measures what jobs cost beside a large store, and with a large disk. It uses scale models, which have
// the index, the manifests and the number of packs of real disks.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const (
	maxGB     = 100_000 // keeps a store's fillers within the 10,000 versions of an image
	releaseGB = 50      // the largest store or disk that the baseline repeats
)

type options struct {
	loggia, work, profiles string
	sizes, disks           []float64 // in GB, ascending
	readableGB             float64   // a store has skeletons beyond this
	rows                   []row
	timeout                time.Duration
	capMiB                 uint
}

type results struct {
	Machine measure.Machine `json:"machine"`
	Current []*stage        `json:"current"`
	Release []*stage        `json:"release,omitempty"`
	measure.Verdicts
}

func main() {
	var o options
	flag.StringVar(&o.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&o.work, "work", os.TempDir(), "directory for the nodes and their stores")
	flag.StringVar(&o.profiles, "profiles", "", "directory for CPU profiles of the node in each job, which add to its CPU time")
	flag.DurationVar(&o.timeout, "timeout", time.Hour, "time limit of a row, except for filling the store")
	flag.UintVar(&o.capMiB, "cap", 0, "MiB to which the kernel limits each node and its page cache; 0: no cap")
	baseline := flag.String("baseline", "", "the binary of the last release, which repeats the stages up to 50 GB; empty: speed is not judged")
	sizes := flag.String("sizes", "50,500,5000", "the data of a store with many images, in GB; empty: none")
	disks := flag.String("disks", "100,1000", "the data of a single disk, in GB; empty: none")
	flag.Float64Var(&o.readableGB, "readable", 500, "the GB of a store that are published; the rest has an index and manifests, but no data")
	rows := flag.String("rows", strings.Join(rowNames(allRows), ","), "the jobs; restart always runs")
	out := flag.String("out", "bin/bench/large", "directory for the JSON results")
	estimate := flag.Bool("estimate", false, "only print the disk space and time that the run needs, and check the space")
	clusterlab.Main("large", func(ctx context.Context) error {
		flag.Parse()
		if err := o.parse(*sizes, *disks, *rows); err != nil {
			return err
		}
		if err := checkNeeds(os.Stdout, o); err != nil || *estimate {
			return err
		}
		return run(ctx, o, *baseline, *out)
	})
}

func (o *options) parse(sizes, disks, rows string) (err error) {
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; -h lists the flags", flag.Arg(0))
	}
	if o.sizes, err = parseSizes(sizes); err != nil {
		return fmt.Errorf("-sizes: %w", err)
	}
	if o.disks, err = parseSizes(disks); err != nil {
		return fmt.Errorf("-disks: %w", err)
	}
	if len(o.sizes)+len(o.disks) == 0 {
		return errors.New("-sizes and -disks are both empty; give one of them a value")
	}
	if !(o.readableGB >= 0) {
		return fmt.Errorf("-readable %v: give a number of GB, at least 0", o.readableGB)
	}
	if o.timeout <= 0 {
		return fmt.Errorf("-timeout %v: it must be positive", o.timeout)
	}
	if o.rows, err = selectRows(rows); err != nil {
		return err
	}
	if o.work, err = filepath.Abs(o.work); err != nil {
		return err
	}
	o.loggia, err = filepath.Abs(o.loggia)
	return err
}

func parseSizes(list string) (sizes []float64, err error) {
	if list == "" {
		return nil, nil
	}
	previous := 0
	for text := range strings.SplitSeq(list, ",") {
		gb, err := strconv.Atoi(text)
		if err != nil || gb <= previous || gb > maxGB {
			return nil, fmt.Errorf("bad value %q; give whole numbers of GB from 1 to %d in ascending order, such as 50,500", text, maxGB)
		}
		sizes = append(sizes, float64(gb))
		previous = gb
	}
	return sizes, nil
}

func run(ctx context.Context, o options, baseline, out string) error {
	r := results{Machine: measure.ThisMachine()}
	baseline, err := r.UseBaseline(baseline)
	if err != nil {
		return err
	}
	o.capMiB = uint(clusterlab.MemoryCap(int64(o.capMiB)<<20, &r.Verdicts) >> 20)
	save := func() error { return measure.WriteJSON(filepath.Join(out, "large.json"), r) }
	sites := o.stages()
	r.Current = slices.Concat(sites...)
	err = measureAll(ctx, o, "this build", sites, save)
	recordFigures(r.Current)

	if baseline != "" && err == nil {
		fmt.Fprintln(os.Stderr, "repeating the small stages with the release")
		release := o.forRelease(baseline)
		sites = release.stages()
		r.Release = slices.Concat(sites...)
		err = measureAll(ctx, release, "the release", sites, save)
	}

	fmt.Println()
	judge(&r.Verdicts, o, r.Current, r.Release)
	return errors.Join(err, r.Print(os.Stdout), save(), r.Err())
}
