// Command regions measures what one version costs each region in clusters of 10, 40 and 100 servers on this machine.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const voters = 3

type bench struct {
	loggia, baseline, out, work string
	mib                         int
	timeout, idle               time.Duration

	results, release []result // by size
	verdicts         measure.Verdicts
}

// build is a binary, and the list that takes its results.
type build struct {
	name, binary string
	results      *[]result
}

func main() {
	var b bench
	flag.StringVar(&b.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.baseline, "baseline", "", "the binary of the last release; empty: speed is not judged")
	flag.StringVar(&b.out, "out", "bin/bench/regions", "directory for regions.json")
	flag.StringVar(&b.work, "work", "/dev/shm", "directory for the servers' data; 100 servers overload one disk with syncs")
	flag.IntVar(&b.mib, "mib", 32, "size of the image, which does not compress")
	flag.DurationVar(&b.timeout, "timeout", 10*time.Minute, "limit for each cluster, including its start")
	flag.DurationVar(&b.idle, "idle", 30*time.Second, "length of the idle phase")
	sizes := flag.String("regions", "10,40,100", "cluster sizes; the last is compared with the first")
	clusterlab.Main("regions", func(ctx context.Context) error {
		flag.Parse()
		return b.run(ctx, *sizes)
	})
}

func (b *bench) run(ctx context.Context, sizes string) (err error) {
	if b.loggia, err = filepath.Abs(b.loggia); err != nil {
		return err
	}
	if b.baseline, err = b.verdicts.UseBaseline(b.baseline); err != nil {
		return err
	}
	builds := []build{{"this build", b.loggia, &b.results}}
	if b.baseline != "" {
		builds = append(builds, build{"the release", b.baseline, &b.release})
	}
	for i, size := range strings.Split(sizes, ",") {
		n, err := strconv.Atoi(size)
		if err != nil || n <= voters {
			return fmt.Errorf("-regions: %q must be a number above %d", size, voters)
		}
		for _, one := range measure.InTurn(i, builds...) {
			r, err := b.measure(ctx, one.binary, n)
			if err != nil {
				return fmt.Errorf("%d regions, %s: %w", n, one.name, err)
			}
			fmt.Printf("%d regions, %s: replicated in %.1f s\n", n, one.name, r.Seconds)
			*one.results = append(*one.results, r)
		}
	}
	b.judge()
	return b.report(builds)
}

func (b *bench) judge() {
	for _, r := range b.results {
		b.verdicts.AtMost(fmt.Sprintf("elections at %d regions", r.Regions), float64(r.Elections), 0, "")
		b.verdicts.AtMost(fmt.Sprintf("sent by the origin at %d regions", r.Regions), r.OriginCopies, 2, "copies")
	}
	if first, last := b.results[0], b.results[len(b.results)-1]; len(b.results) > 1 {
		name := fmt.Sprintf("CPU per region at %d regions, relative to %d", last.Regions, first.Regions)
		b.verdicts.Goal(name, last.CPUPerRegion/first.CPUPerRegion, 1.5, "")
	}
	for i, old := range b.release {
		r := b.results[i]
		b.verdicts.OnceOfRelease(fmt.Sprintf("%d regions: time", r.Regions), r.Seconds, old.Seconds, measure.Seconds)
		b.verdicts.OnceOfRelease(fmt.Sprintf("%d regions: CPU time", r.Regions), r.allCPU(), old.allCPU(), measure.Seconds)
		b.verdicts.OnceOfRelease(fmt.Sprintf("%d regions: idle CPU time", r.Regions), r.IdleCPU, old.IdleCPU, measure.Seconds)
	}
}

func (b *bench) report(builds []build) error {
	table := measure.Table{Head: []string{"binary", "regions", "seconds", "CPU-s per region", "of the leader", "connections",
		"most of a non-voter", "Raft entries", "elections", "origin's copies", "idle CPU-s"}}
	for _, one := range builds {
		for _, r := range *one.results {
			table.Row(one.name, r.Regions, fmt.Sprintf("%.1f", r.Seconds), fmt.Sprintf("%.3f", r.CPUPerRegion),
				fmt.Sprintf("%.2f", r.LeaderCPU), r.Connections, r.MostOfNonVoter, r.Entries, r.Elections,
				fmt.Sprintf("%.2f", r.OriginCopies), fmt.Sprintf("%.2f", r.IdleCPU))
		}
	}
	found := map[string]any{"machine": measure.ThisMachine(), "mib": b.mib, "results": b.results, "release": b.release,
		"verdicts": b.verdicts.All, "notJudged": b.verdicts.NotJudged}
	return errors.Join(table.Print(os.Stdout), b.verdicts.Print(os.Stdout),
		measure.WriteJSON(filepath.Join(b.out, "regions.json"), found), b.verdicts.Err())
}
