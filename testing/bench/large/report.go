package main

import (
	"fmt"
	"io"
	"time"

	"loggia/testing/bench/measure"
)

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()) }

func printStage(out io.Writer, binary string, o options, st *stage) error {
	fmt.Fprintf(out, "\n%s, %v\n", binary, st)
	if st.Skeletons > 0 {
		fmt.Fprintf(out, "%g GB of it are skeletons: an index, manifests and empty files for packs\n", st.Skeletons)
	}
	table := measure.Table{Head: []string{"row", "s", "CPU-s", "until the result", "MiB", "reads", "MB read", "open files", "client's MiB"}}
	for _, r := range st.rows(o.rows) {
		c, ok := st.result(r.name)
		if !ok {
			table.Row(r.name, "-", "-", "-", "-", "-", "-", "-", "-")
			continue
		}
		client := ""
		if c.ClientPeak > 0 {
			client = measure.MiB(c.ClientPeak)
		}
		table.Row(r.name, seconds(c.Wall), seconds(c.CPU), seconds(c.ResultCPU), measure.MiB(c.Peak), c.Reads,
			measure.MB(c.ReadBytes), c.Files, client)
	}
	return table.Print(out)
}

// printSizing prints the figures for sizing a node.
func printSizing(out io.Writer, binary string, stages []*stage) error {
	fmt.Fprintf(out, "\n%s, sizing\n", binary)
	table := measure.Table{Head: []string{"stage", "holds GB", "data packs", "store MB", "local disk MB", "peak MiB", "GC s",
		"new node: first byte s", "idle s"}}
	for _, st := range stages {
		if len(st.Costs) == 0 {
			continue
		}
		collection := "-"
		if c, ok := st.result(rowCollect); ok {
			collection = seconds(c.Wall)
		}
		firstByte, idle := "-", "-"
		if c, ok := st.result(rowNewNode); ok {
			firstByte, idle = seconds(c.Wall), seconds(c.UntilIdle)
		}
		held := st.Contents
		table.Row(st, fmt.Sprintf("%.0f", held.GB), held.Packs, measure.MB(held.StoreBytes), measure.MB(held.LocalBytes),
			measure.MiB(st.peak()), collection, firstByte, idle)
	}
	return table.Print(out)
}

// peak returns the node's peak memory in any job, in bytes.
func (st *stage) peak() (most int64) {
	for _, c := range st.Costs {
		most = max(most, c.Peak)
	}
	return most
}

// recordFigures offers the results to the manual.
func recordFigures(stages []*stage) {
	for _, st := range stages {
		if _, ok := st.result(rowFill); !ok {
			continue
		}
		measure.Record(fmt.Sprint(st, ": node MiB"), mebibytes(st.peak()))
		measure.Record(fmt.Sprint(st, ": local disk MB"), float64(st.Contents.LocalBytes)/1e6)
		for row, c := range st.Costs {
			if c.Failure == "" {
				job := fmt.Sprintf("%s, %v: ", row, st)
				measure.Record(job+"s", c.Wall.Seconds())
				measure.Record(job+"CPU-s", c.CPU.Seconds())
				measure.Record(job+"MiB", mebibytes(c.Peak))
			}
		}
	}
}
