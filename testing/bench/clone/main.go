// Command clone measures the new disk space and the time of a seeded pull on a file system that can share blocks, beside
// the last release and a pull that must copy them. It needs root for loop devices.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/loopfs"
)

const region = "a"

var (
	binary   = flag.String("loggia", "bin/loggia", "the binary")
	baseline = flag.String("baseline", "bin/loggia-release", "the binary of the last release; empty: speed is not judged")
	images   = flag.String("images", "", "directory with v1.raw and v2b.raw")
	kind     = flag.String("fs", "xfs", "the file system: xfs or btrfs")
	rounds   = flag.Int("rounds", 6, "runs of each pull, in alternating order; the median ratio counts")
	out      = flag.String("out", "bin/bench/clone", "directory for the JSON")
)

// sample is one pull.
type sample struct {
	measure.Cost
	Space int64 `json:"space"` // bytes by which the file system's free space shrank
}

// The kinds of pull.
const (
	current = iota
	release
	copying // this build, with the seed on another file system
)

var pullNames = [...]string{"this build", "release", "this build, copying"}

// round has a sample of each kind of pull.
type round [len(pullNames)]sample

type bench struct {
	cluster   *clusterlab.Cluster
	fs, other *loopfs.FS // both hold the seed; the output goes to fs
	baseline  string
	verdicts  measure.Verdicts
}

func seedOn(fs *loopfs.FS) string { return filepath.Join(fs.Dir, "v1.raw") }

func main() { clusterlab.Main("clone", run) }

func run(ctx context.Context) (err error) {
	flag.Parse()
	if *rounds < 1 {
		return errors.New("-rounds must be at least 1")
	}
	dir, err := os.MkdirTemp("", "loggia-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var b bench
	if b.baseline, err = b.verdicts.UseBaseline(*baseline); err != nil {
		return err
	}
	if b.fs, err = loopfs.New(dir, *kind, 5<<30); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.fs.Unmount()) }()
	otherDir, err := os.MkdirTemp(dir, "other")
	if err != nil {
		return err
	}
	if b.other, err = loopfs.New(otherDir, *kind, 5<<30); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.other.Unmount()) }()
	if b.cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: *binary, Dir: dir, Regions: []string{region}}); err != nil {
		return err
	}
	defer b.cluster.Close()
	for _, args := range [][]string{{"publish", filepath.Join(*images, "v1.raw"), "g/i/1.0.0"},
		{"publish", filepath.Join(*images, "v2b.raw"), "g/i/2.0.0"},
		{"pull", "g/i/1.0.0", "-o", seedOn(b.fs)}, {"pull", "g/i/1.0.0", "-o", seedOn(b.other)}} {
		if _, err := b.cluster.Run(ctx, io.Discard, region, args...); err != nil {
			return err
		}
	}
	return b.compare(ctx)
}

func (b *bench) compare(ctx context.Context) (err error) {
	pulls := []int{current, release, copying}
	if b.baseline == "" {
		pulls = []int{current, copying}
	}
	table := measure.Table{Head: []string{"seed", "binary", "seconds", "CPU seconds", "new MB"}}
	results := map[string][]round{}
	for _, seed := range []string{"in the page cache", "on disk"} {
		runs := make([]round, *rounds)
		for n := range runs {
			for _, which := range measure.InTurn(n, pulls...) {
				if runs[n][which], err = b.pull(ctx, which, seed == "on disk"); err != nil {
					return fmt.Errorf("%s: %w", pullNames[which], err)
				}
			}
		}
		results[seed] = runs
		for _, which := range pulls {
			median := func(number func(sample) float64) float64 { return measure.SpreadOf(values(runs, which, number)).Median }
			table.Row(seed, pullNames[which], fmt.Sprintf("%.2f", median(seconds)), fmt.Sprintf("%.2f", median(cpuSeconds)),
				fmt.Sprintf("%.0f", median(newMB)))
		}
		b.judge("seed "+seed, runs)
	}
	return errors.Join(table.Print(os.Stdout), b.verdicts.Print(os.Stdout),
		measure.WriteJSON(filepath.Join(*out, *kind+".json"), results), b.verdicts.Err())
}

func seconds(s sample) float64    { return s.Wall.Seconds() }
func cpuSeconds(s sample) float64 { return s.CPU.Seconds() }
func newMB(s sample) float64      { return float64(s.Space) / 1e6 }

func values(runs []round, which int, number func(sample) float64) []float64 {
	return measure.Values(runs, func(r round) float64 { return number(r[which]) })
}

func (b *bench) judge(name string, runs []round) {
	ofCopying := func(number func(sample) float64) float64 {
		return measure.Over(runs, func(r round) float64 { return number(r[current]) / number(r[copying]) }).Median
	}
	b.verdicts.AtMost(name+": new disk space", 100*ofCopying(newMB), 15, "% of a copying pull's")
	b.verdicts.Goal(name+": time", ofCopying(seconds), 0.6, "of a copying pull's")
	ofRelease := func(what string, number func(sample) float64, factor float64, q measure.Quantity) {
		b.verdicts.OfRelease(name+": "+what, values(runs, current, number), values(runs, release, number), factor, q)
	}
	ofRelease("new disk space", newMB, measure.Steady, measure.Quantity{Unit: "MB", Floor: 10}) // metadata varies
	ofRelease("time", seconds, measure.Repeated, measure.Seconds)
	ofRelease("CPU time", cpuSeconds, measure.Repeated, measure.Seconds)
}

// pull measures one seeded pull, and compares its output with the image.
func (b *bench) pull(ctx context.Context, which int, coldSeed bool) (s sample, err error) {
	loggia, seed := *binary, seedOn(b.fs)
	switch which {
	case release:
		loggia = b.baseline
	case copying:
		seed = seedOn(b.other)
	}
	output := filepath.Join(b.fs.Dir, "v2b.raw")
	before, err := b.fs.Used()
	if err = errors.Join(err, prepareSeed(seed, coldSeed)); err != nil {
		return s, err
	}
	args := []string{"pull", "g/i/2.0.0", "--seed", seed, "-o", output}
	cmd := exec.Command(loggia, args...)
	cmd.Env = b.cluster.CLI(ctx, region).Env
	if s.Cost, err = (measure.Probe{}).Run(ctx, cmd); err != nil {
		return s, err
	}
	after, err := b.fs.Used()
	s.Space = after - before
	// XFS frees a deleted file's blocks in the background, but a truncated file's at once.
	return s, errors.Join(err, disks.Equal(output, filepath.Join(*images, "v2b.raw")), os.Truncate(output, 0), os.Remove(output))
}

// prepareSeed reads the seed into the page cache, or evicts it. The file behind the loop device stays cached.
func prepareSeed(seed string, cold bool) error {
	f, err := os.Open(seed)
	if err != nil {
		return err
	}
	defer f.Close()
	if cold {
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}
	return disks.Data(f, func(e disks.Extent) error {
		_, err := io.Copy(io.Discard, io.NewSectionReader(f, e.Offset, e.Length))
		return err
	})
}
