// Command delta measures delta compression on the wire: bytes, time and memory, relative to the last release.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

// row is one part of the benchmark. It gets an empty directory.
type row struct {
	name     string
	run      func(b *bench, ctx context.Context, dir string) error
	optional bool // runs only if -rows names it
}

// rows run in this order.
var rows = []row{
	{name: "rebuild", run: (*bench).rebuild},
	{name: "upgrade", run: (*bench).upgrade},
	{name: "fast", run: (*bench).fast},
	{name: "gain", run: (*bench).gain},
	{name: "loopback", run: (*bench).loopback},
	{name: "pull", run: (*bench).pullUpgrade},
	{name: "pull-rebuild", run: (*bench).pullRebuild, optional: true},
	{name: "bundle-upgrade", run: bundleRow("the upgrade", "v2b")},
	{name: "bundle-rebuild", run: bundleRow("the rebuild", "v2")},
	{name: "bundle-tib", run: (*bench).tebibyteBundle},
	{name: "zstd", run: (*bench).zstd},
	{name: "tib", run: (*bench).tebibyte},
	{name: "tib-dense", run: (*bench).denseTebibyte, optional: true},
	{name: "mixed", run: (*bench).mixed},
	{name: "cpu", run: (*bench).cpu, optional: true},
	{name: "shapes", run: (*bench).shapes, optional: true},
	{name: "uploads", run: (*bench).uploads, optional: true},
	{name: "untrimmed", run: (*bench).untrimmed, optional: true},
	{name: "far-bucket", run: (*bench).farBucket, optional: true},
	{name: "untrimmed-large", run: (*bench).largeUntrimmed, optional: true},
}

// bench is one run. Its exported fields go into the JSON.
type bench struct {
	Machine measure.Machine `json:"machine"`
	Results []result        `json:"results"`
	measure.Verdicts

	loggia, baseline, images string
	repetitions              int
}

// result is one job of one program.
type result struct {
	Job     string       `json:"job"`
	Program string       `json:"program"`
	Bytes   int64        `json:"bytes"`              // on the link in both directions, with all headers
	Sent    int64        `json:"reported,omitempty"` // according to status
	Cost    measure.Cost `json:"cost"`
}

func main() {
	var b bench
	var all, usual []string
	for _, r := range rows {
		all = append(all, r.name)
		if !r.optional {
			usual = append(usual, r.name)
		}
	}
	flag.StringVar(&b.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.baseline, "baseline", "bin/loggia-release", "the binary of the last release; empty: speed is not judged")
	flag.StringVar(&b.images, "images", os.Getenv("LOGGIA_IMAGES"), "directory with v1.raw, v2.raw and v2b.raw")
	flag.IntVar(&b.repetitions, "repetitions", 3, "runs of each binary in the rows that compare times")
	out := flag.String("out", "bin/bench/delta", "directory of delta.json")
	chosen := flag.String("rows", strings.Join(usual, ","), "rows to run, of "+strings.Join(all, ", "))
	clusterlab.Main("delta", func(ctx context.Context) (err error) {
		flag.Parse()
		names := strings.Split(*chosen, ",")
		for _, name := range names {
			if !slices.Contains(all, name) {
				return fmt.Errorf("-rows: %q: must be one of %s", name, strings.Join(all, ", "))
			}
		}
		if b.repetitions < 1 {
			return fmt.Errorf("-repetitions %d: must be at least 1", b.repetitions)
		}
		for _, path := range []*string{&b.loggia, &b.images} {
			if *path, err = filepath.Abs(*path); err != nil {
				return err
			}
		}
		if b.baseline, err = b.UseBaseline(b.baseline); err != nil {
			return err
		}
		b.Machine = measure.ThisMachine()
		return errors.Join(b.run(ctx, names), b.report(*out))
	})
}

func (b *bench) run(ctx context.Context, names []string) error {
	for _, r := range rows {
		if !slices.Contains(names, r.name) {
			continue
		}
		dir, err := os.MkdirTemp("", "loggia-delta-")
		if err != nil {
			return err
		}
		if err := errors.Join(r.run(b, ctx, dir), os.RemoveAll(dir)); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return nil
}

func (b *bench) image(name string) string { return filepath.Join(b.images, name+".raw") }

// keep records a result and shows it at once.
func (b *bench) keep(r result) {
	b.Results = append(b.Results, r)
	measure.RecordCost(r.Program+", "+r.Job, r.Cost, source, target)
	measure.Record(r.Program+", "+r.Job+": MB moved", float64(r.Bytes)/1e6)
	fmt.Printf("%s, %s: %s MB in %.1f s\n", r.Job, r.Program, measure.MB(r.Bytes), r.Cost.Wall.Seconds())
}

func (b *bench) report(out string) error {
	t := measure.Table{Head: []string{"job", "program", "link MB", "status MB", "s", "CPU s", "command MiB", "source MiB", "target MiB"}}
	dash := func(format func(int64) string, n int64) string {
		if n == 0 {
			return "-"
		}
		return format(n)
	}
	var peak int64
	for _, r := range b.Results {
		c := r.Cost
		t.Row(r.Job, r.Program, measure.MB(r.Bytes), dash(measure.MB, r.Sent), fmt.Sprintf("%.1f", c.Wall.Seconds()),
			fmt.Sprintf("%.1f", c.AllCPU().Seconds()), dash(measure.MiB, c.RSS),
			dash(measure.MiB, c.Servers[source].RSS), dash(measure.MiB, c.Servers[target].RSS))
		if r.Program == current {
			peak = max(peak, c.RSS, c.Servers[source].RSS, c.Servers[target].RSS)
		}
	}
	if peak > 0 {
		b.AtMost("peak memory of a command or node", float64(peak)/(1<<20), 256, "MiB")
	}
	fmt.Println()
	return errors.Join(t.Print(os.Stdout), b.Verdicts.Print(os.Stdout), measure.WriteJSON(filepath.Join(out, "delta.json"), b), b.Err())
}
