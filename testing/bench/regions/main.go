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
	loggia, out, work string
	mib               int
	timeout           time.Duration
}

func main() {
	var b bench
	flag.StringVar(&b.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.out, "out", "bin/bench/regions", "directory for regions.json")
	flag.StringVar(&b.work, "work", "/dev/shm", "directory for the servers' data; 100 servers overload one disk with syncs")
	flag.IntVar(&b.mib, "mib", 32, "size of the image, which does not compress")
	flag.DurationVar(&b.timeout, "timeout", 10*time.Minute, "limit for each cluster, including its start")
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
	var results []result
	for size := range strings.SplitSeq(sizes, ",") {
		n, err := strconv.Atoi(size)
		if err != nil || n <= voters {
			return fmt.Errorf("-regions: %q must be a number above %d", size, voters)
		}
		r, err := b.measure(ctx, n)
		if err != nil {
			return fmt.Errorf("%d regions: %w", n, err)
		}
		fmt.Printf("%d regions: replicated in %.1f s\n", n, r.Seconds)
		results = append(results, r)
	}
	return b.report(results)
}

func (b *bench) report(results []result) error {
	table := measure.Table{Head: []string{"regions", "seconds", "CPU-s per region", "of the leader", "connections",
		"most of a non-voter", "Raft entries", "elections", "origin's copies"}}
	var verdicts measure.Verdicts
	for _, r := range results {
		table.Row(r.Regions, fmt.Sprintf("%.1f", r.Seconds), fmt.Sprintf("%.3f", r.CPUPerRegion), fmt.Sprintf("%.2f", r.LeaderCPU),
			r.Connections, r.MostOfNonVoter, r.Entries, r.Elections, fmt.Sprintf("%.2f", r.OriginCopies))
		verdicts.AtMost(fmt.Sprintf("elections at %d regions", r.Regions), float64(r.Elections), 0, "")
		verdicts.AtMost(fmt.Sprintf("sent by the origin at %d regions", r.Regions), r.OriginCopies, 2, "copies")
	}
	if first, last := results[0], results[len(results)-1]; len(results) > 1 {
		name := fmt.Sprintf("CPU per region at %d regions, relative to %d", last.Regions, first.Regions)
		verdicts.AtMost(name, last.CPUPerRegion/first.CPUPerRegion, 1.5, "")
	}
	found := map[string]any{"machine": measure.ThisMachine(), "mib": b.mib, "results": results, "verdicts": verdicts.All}
	return errors.Join(table.Print(os.Stdout), verdicts.Print(os.Stdout),
		measure.WriteJSON(filepath.Join(b.out, "regions.json"), found), verdicts.Err())
}
