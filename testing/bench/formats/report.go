package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"loggia/testing/bench/measure"
)

const (
	maxDownloads = 1.01
	maxMiB       = 1024
	maxUsualMiB  = 256 // with a near bucket and 2 cores
)

func seconds(r result) float64    { return r.Cost.Wall.Seconds() }
func cpuSeconds(r result) float64 { return r.Cost.AllCPU().Seconds() }
func outputMB(r result) float64   { return float64(r.Output) / 1e6 }
func downloads(r result) float64  { return r.Downloads }
func peakMiB(r result) float64 {
	return float64(max(r.Cost.RSS, r.Cost.Servers["node"].RSS)) / (1 << 20)
}

func (b *bench) runsOf(j job, program string) []result {
	return slices.DeleteFunc(slices.Clone(b.results), func(r result) bool { return r.Job != j.name || r.Program != program })
}

func (b *bench) report() error {
	median := func(runs []result, number func(result) float64) string {
		if len(runs) == 0 {
			return "-"
		}
		return fmt.Sprintf("%.2f", measure.Over(runs, number).Median)
	}
	table := measure.Table{Head: []string{"job", "s", "release: s", "peer", "peer: s", "CPU-s", "release: CPU-s", "peak MiB"}}
	for _, j := range jobs {
		now, before := b.runsOf(j, current), b.runsOf(j, release)
		if len(now) == 0 {
			continue
		}
		table.Row(j.name, median(now, seconds), median(before, seconds), j.peer, median(b.runsOf(j, j.peer), seconds),
			median(now, cpuSeconds), median(before, cpuSeconds), int(measure.Over(now, peakMiB).Max))
		j.judge(&b.verdicts, now, before)
	}
	fmt.Printf("\nmedians of %d\n", b.reps)
	return errors.Join(table.Print(os.Stdout), b.save("formats.json", b.results))
}

func (j job) judge(v *measure.Verdicts, now, before []result) {
	limit := float64(maxMiB)
	if !j.farBucket && measure.ThisMachine().CPUs <= 2 {
		limit = maxUsualMiB
	}
	v.AtMost(j.name+": peak memory of a process", measure.Over(now, peakMiB).Max, limit, "MiB")
	if n := measure.Over(now, downloads).Max; n > 0 {
		v.AtMost(j.name+": downloads of the file", n, maxDownloads, "")
	}
	if len(before) == 0 {
		return
	}
	v.OfRelease(j.name+": time", measure.Values(now, seconds), measure.Values(before, seconds), measure.Repeated, measure.Seconds)
	if j.maxOutput > 0 {
		v.OfRelease(j.name+": size", measure.Values(now, outputMB), measure.Values(before, outputMB), j.maxOutput, measure.Megabytes)
	}
}
