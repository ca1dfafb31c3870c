package main

import (
	"fmt"
	"os"
	"path/filepath"

	"loggia/testing/bench/measure"
)

const (
	goalOfS5cmd     = 1.4  // time on a long and fast link
	maxCPUOfRelease = 1.05 // on the near link, where the median covers all jobs
	maxMiB          = 1024
	maxNearMiB      = 256
)

func seconds(r result) float64    { return r.Cost.Wall.Seconds() }
func cpuSeconds(r result) float64 { return r.Cost.AllCPU().Seconds() }
func commandMiB(r result) float64 { return float64(r.Cost.RSS) / (1 << 20) }
func nodeMiB(r result) float64 {
	return float64(r.Cost.ServerRSS(func(string) bool { return true })) / (1 << 20)
}

// spread summarizes one number over the repetitions of a job.
func (b *bench) spread(l link, program, job string, number func(result) float64) measure.Spread {
	return measure.SpreadOf(b.values(l, program, job, number))
}

func (b *bench) values(l link, program, job string, number func(result) float64) (values []float64) {
	for _, r := range b.results {
		if r.Link == l.name && r.Program == program && r.Job == job {
			values = append(values, number(r))
		}
	}
	return values
}

// allCPU lists the CPU times of all jobs and repetitions.
func (b *bench) allCPU(l link, program string) (all []float64) {
	for _, j := range measure.LinkJobs {
		all = append(all, b.values(l, program, j.Name, cpuSeconds)...)
	}
	return all
}

func (b *bench) report(l link, verdicts *measure.Verdicts) error {
	data := fmt.Sprintf("%d MiB", l.mib)
	if l.mib == 0 {
		data = "the Debian image"
	}
	fmt.Printf("\n%s link: %s, round trip %s; medians of %d\n", l.name, data, l.rtt, b.reps)
	table := measure.Table{Head: []string{"job", "s", "of s5cmd", "release: s", "of s5cmd", "CPU-s", "release", "command MiB", "node MiB"}}
	for _, other := range b.others {
		table.Head = append(table.Head, filepath.Base(other)+": s")
	}

	var peak float64
	for _, j := range measure.LinkJobs {
		peer := b.spread(l, s5cmd, j.Peer, seconds).Median
		took, tookBefore := b.spread(l, current, j.Name, seconds).Median, b.spread(l, release, j.Name, seconds).Median
		used, usedBefore := b.spread(l, current, j.Name, cpuSeconds).Median, b.spread(l, release, j.Name, cpuSeconds).Median
		command, node := b.spread(l, current, j.Name, commandMiB).Max, b.spread(l, current, j.Name, nodeMiB).Max
		row := []any{j.Name, fmt.Sprintf("%.1f", took), fmt.Sprintf("%.2f", took/peer), fmt.Sprintf("%.1f", tookBefore),
			fmt.Sprintf("%.2f", tookBefore/peer), fmt.Sprintf("%.2f", used), fmt.Sprintf("%.2f", usedBefore), int(command), int(node)}
		for _, other := range b.others {
			row = append(row, fmt.Sprintf("%.1f", b.spread(l, other, j.Name, seconds).Median))
		}
		table.Row(row...)

		peak = max(peak, command, node)
		name := l.name + " link, " + j.Name
		times, timesBefore := b.values(l, current, j.Name, seconds), b.values(l, release, j.Name, seconds)
		switch {
		case l.loss > 0:
			verdicts.OfRelease(name+": time", times, timesBefore, measure.Steady, measure.Seconds)
		case l.mib == 0: // s5cmd neither compresses nor decompresses, so its time is no goal
			verdicts.OfRelease(name+": time", times, timesBefore, measure.Repeated, measure.Seconds)
		case l.rtt > 0:
			verdicts.OfRelease(name+": time", times, timesBefore, measure.Repeated, measure.Seconds)
			verdicts.Goal(name+": time relative to s5cmd", took/peer, goalOfS5cmd, "")
		}
	}
	for _, job := range []string{measure.Upload, measure.Download, measure.Piped} {
		table.Row("s5cmd: "+job, fmt.Sprintf("%.1f", b.spread(l, s5cmd, job, seconds).Median))
	}
	if l.tcpBuffer > 0 {
		rate := float64(l.mib<<20) / 1e6 / b.spread(l, s5cmd, single, seconds).Median
		fmt.Printf("one connection carries %.0f MB/s\n", rate)
	}
	limit := float64(maxMiB)
	if l.rtt == 0 && measure.ThisMachine().CPUs <= 2 {
		limit = maxNearMiB
	}
	verdicts.AtMost(l.name+" link: peak memory of a process", peak, limit, "MiB")
	if l.rtt == 0 {
		verdicts.OfRelease(l.name+" link: CPU time", b.allCPU(l, current), b.allCPU(l, release), maxCPUOfRelease, measure.Seconds)
	}
	return table.Print(os.Stdout)
}
