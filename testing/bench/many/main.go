// Command many measures how the CPU time and memory of nodes grow with the number of versions.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const (
	cpuGrowthGoal = 15 // for 10 times the versions
	maxPeakMiB    = 256
)

type options struct {
	loggia, work     string
	versions, atOnce int
	regions          []string
	distinct         bool
	noRescue         bool // the binary lacks loggia rescue
}

func main() {
	var o options
	flag.StringVar(&o.loggia, "loggia", "bin/loggia", "the binary")
	baseline := flag.String("baseline", "", "the binary of the last release, which repeats the large run; empty: speed is not judged")
	flag.StringVar(&o.work, "work", "", "directory for the nodes (default: the temporary directory)")
	flag.IntVar(&o.versions, "versions", 10000, "versions in the large run; the small run has a tenth")
	flag.IntVar(&o.atOnce, "at-once", 16, "concurrent clients")
	flag.BoolVar(&o.distinct, "distinct", false, "publish a new disk for each version instead of using one snapshot")
	regions := flag.String("regions", "a,b", "target regions of each version")
	clusterlab.Main("many", func(ctx context.Context) (err error) {
		flag.Parse()
		if o.versions < 10 || o.atOnce < 1 {
			return errors.New("-versions must be at least 10 and -at-once at least 1")
		}
		o.regions = strings.Split(*regions, ",")
		if o.loggia, err = filepath.Abs(o.loggia); err != nil {
			return err
		}
		return compare(ctx, o, *baseline)
	})
}

const rescueJob = "create, replicate and catalog"

var jobs = []struct {
	name    string
	run     func(*bench, context.Context) error
	repeats bool // short and read-only: averaged, because the kernel counts CPU time in ticks
}{
	{rescueJob, (*bench).create, false},
	{"page through ARM /resources", (*bench).pageResources, true},
	{"page through /v1/status", (*bench).pageStatus, true},
	{"the same with problems=none", (*bench).pageStatusWithoutProblems, true},
	{"20 unpaged /v1/status at once", (*bench).fullStatus, false},
	{"restart after kill -9", (*bench).restart, false},
}

type cost struct {
	cpu  time.Duration // of all nodes
	peak int64         // of the largest node since it started, in bytes

	rescuePeak int64 // of loggia rescue list, in bytes
}

func compare(ctx context.Context, o options, baseline string) error {
	var verdicts measure.Verdicts
	baseline, err := verdicts.UseBaseline(baseline)
	if err != nil {
		return err
	}
	tenth := o
	tenth.versions /= 10
	small, err := run(ctx, tenth)
	if err != nil {
		return err
	}
	large, err := run(ctx, o)
	if err != nil {
		return err
	}
	table := measure.Table{Head: []string{"job", fmt.Sprint("CPU at ", tenth.versions), fmt.Sprint("CPU at ", o.versions), "peak MiB"}}
	for i, job := range jobs {
		table.Row(job.name, small[i].cpu.Round(100*time.Microsecond).String(), large[i].cpu.Round(time.Millisecond).String(), large[i].peak>>20)
		verdicts.Goal(job.name, float64(large[i].cpu)/float64(small[i].cpu), cpuGrowthGoal, "x")
	}
	last := len(jobs) - 1
	perVersion := float64(large[last].peak-small[last].peak) / 1024 / float64(o.versions-tenth.versions)
	measure.Record("KiB per version", perVersion)
	fmt.Printf("peak memory after the restart: %d and %d MiB, or %.1f KiB more per version\n", small[last].peak>>20, large[last].peak>>20,
		perVersion)
	verdicts.AtMost("peak memory of a node", peakMiB(large), maxPeakMiB, "MiB")
	verdicts.AtMost("peak memory of rescue list", float64(large[last].rescuePeak>>20), maxPeakMiB, "MiB")
	if baseline != "" {
		o.loggia = baseline
		err = compareWithRelease(ctx, o, large, &verdicts)
	}
	return errors.Join(err, table.Print(os.Stdout), verdicts.Print(os.Stdout), verdicts.Err())
}

// compareWithRelease repeats a run with the release, which o names.
func compareWithRelease(ctx context.Context, o options, current []cost, verdicts *measure.Verdicts) error {
	help, err := exec.CommandContext(ctx, o.loggia, "rescue", "--help").Output() // the general help for an unknown command
	if err != nil {
		return fmt.Errorf("the release: %w", err)
	}
	o.noRescue = !bytes.Contains(help, []byte("loggia rescue"))
	old, err := run(ctx, o)
	if err != nil {
		return fmt.Errorf("the release: %w", err)
	}
	for i, job := range jobs {
		if job.name == rescueJob && o.noRescue {
			verdicts.Skip(job.name, "the release has no loggia rescue, so there is no ratio")
			continue
		}
		cpu := measure.Seconds
		if job.repeats {
			cpu.Floor = 0 // the average is over at least a second
		}
		verdicts.OnceOfRelease(job.name+": CPU time", current[i].cpu.Seconds(), old[i].cpu.Seconds(), cpu)
	}
	verdicts.OnceOfRelease("peak memory of a node", peakMiB(current), peakMiB(old), measure.Mebibytes)
	return nil
}

// peakMiB returns the peak memory of a node in any job.
func peakMiB(costs []cost) float64 {
	return measure.Over(costs, func(c cost) float64 { return float64(c.peak >> 20) }).Max
}

// run measures all jobs on a new cluster.
func run(ctx context.Context, o options) (costs []cost, err error) {
	b := &bench{options: o}
	if b.dir, err = os.MkdirTemp(o.work, "loggia-many-"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	b.cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: o.loggia, Dir: b.dir, Regions: o.regions, LogLevel: "warn"})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.cluster.Close()) }()
	if err := b.prepare(ctx); err != nil {
		return nil, err
	}
	defer b.client.Close()
	for _, job := range jobs {
		c, err := b.measure(func() error { return job.run(b, ctx) }, job.repeats)
		if err != nil {
			return nil, fmt.Errorf("%d versions: %s: %w", o.versions, job.name, err)
		}
		c.rescuePeak = b.rescuePeak
		costs = append(costs, c)
	}
	return costs, nil
}

func (b *bench) measure(job func() error, repeat bool) (cost, error) {
	before := map[int]time.Duration{} // by process id, so a restarted node counts from 0
	for _, region := range b.regions {
		pid := b.cluster.Node(region).PID()
		cpu, err := measure.CPU(pid)
		if err != nil {
			return cost{}, err
		}
		before[pid] = cpu
	}
	for runs := time.Duration(1); ; runs++ {
		if err := job(); err != nil {
			return cost{}, err
		}
		var total cost
		for _, region := range b.regions {
			node := b.cluster.Node(region)
			cpu, cpuErr := measure.CPU(node.PID())
			peak, peakErr := node.PeakRSS()
			if err := errors.Join(cpuErr, peakErr); err != nil {
				return cost{}, err
			}
			total = cost{cpu: total.cpu + cpu - before[node.PID()], peak: max(total.peak, peak)}
		}
		if !repeat || total.cpu >= time.Second {
			return cost{cpu: total.cpu / runs, peak: total.peak}, nil
		}
	}
}
