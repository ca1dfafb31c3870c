// Command aging publishes a year of nightly builds, and compares reads of the newest one with those from a fresh store. It
// repeats the history without defragmentation, to show what that gains and costs.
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

	"golang.org/x/sync/errgroup"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

// keptVersions is how many versions the stores hold.
const keptVersions = 10

type options struct {
	loggia, work string
	mib, days    int
	builds       []int // after which to measure, ascending
	modes        []mode
	far          bool
}

type results struct {
	Machine measure.Machine `json:"machine"`
	MiB     int             `json:"mib"`
	Stages  []stage         `json:"stages"`
	measure.Verdicts
}

func main() {
	var o options
	flag.StringVar(&o.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&o.work, "work", os.TempDir(), "directory for the disks, the nodes and their buckets")
	flag.IntVar(&o.mib, "mib", 96, "size of the files on the disk, in MiB")
	flag.IntVar(&o.days, "days", 1, "days between two builds")
	flag.BoolVar(&o.far, "far", true, "also time downloads with the bucket 200 ms away")
	builds := flag.String("builds", "30,100,365", "the builds after which to measure")
	modes := flag.String("modes", "rebuilt,in-place", "how a build is made; in-place needs root, to mount the disk")
	out := flag.String("out", "bin/bench/aging", "directory for the JSON results")
	clusterlab.Main("aging", func(ctx context.Context) error {
		flag.Parse()
		if err := o.parse(*builds, *modes); err != nil {
			return err
		}
		return run(ctx, o, *out)
	})
}

func (o *options) parse(builds, modes string) (err error) {
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; -h lists the flags", flag.Arg(0))
	}
	if o.mib < 16 || o.days < 1 {
		return fmt.Errorf("-mib %d and -days %d: give at least 16 and 1", o.mib, o.days)
	}
	previous := 0
	for text := range strings.SplitSeq(builds, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n <= previous {
			return fmt.Errorf("-builds: bad value %q; give ascending positive numbers, such as 30,100", text)
		}
		o.builds = append(o.builds, n)
		previous = n
	}
	for text := range strings.SplitSeq(modes, ",") {
		if m := mode(text); m != rebuilt && m != inPlace {
			return fmt.Errorf("-modes: bad value %q; give %s, %s or both", text, rebuilt, inPlace)
		}
		o.modes = append(o.modes, mode(text))
	}
	if o.work, err = filepath.Abs(o.work); err != nil {
		return err
	}
	o.loggia, err = filepath.Abs(o.loggia)
	return err
}

func run(ctx context.Context, o options, out string) error {
	stages := make([][]stage, len(o.modes))
	var histories errgroup.Group
	for i, m := range o.modes {
		histories.Go(func() (err error) {
			if stages[i], err = runHistory(ctx, o, m); err != nil {
				return fmt.Errorf("%s: %w", m, err)
			}
			return nil
		})
	}
	err := histories.Wait()

	r := results{Machine: measure.ThisMachine(), MiB: o.mib, Stages: slices.Concat(stages...)}
	for _, s := range r.Stages {
		s.record()
		s.judge(&r.Verdicts, o.far)
	}
	return errors.Join(err, r.Print(os.Stdout), measure.WriteJSON(filepath.Join(out, "aging.json"), r), r.Err())
}
