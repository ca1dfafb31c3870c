package main

import (
	"fmt"
	"io"
	"time"

	"loggia/testing/bench/measure"
)

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()) }

// printStages prints the costs of each stage, and then the figures for sizing a node.
func printStages(out io.Writer, binary string, o options, stages []*stage) error {
	for _, st := range stages {
		if len(st.Costs) == 0 {
			continue
		}
		fmt.Fprintf(out, "\n%s, %v\n", binary, st)
		table := measure.Table{Head: []string{"row", "s", "CPU-s", "MiB", "reads", "MB read", "open files", "client's MiB"}}
		for _, r := range st.rows(o.rows) {
			c, ok := st.result(r.name)
			if !ok {
				table.Row(r.name, "-", "-", "-", "-", "-", "-", "-")
				continue
			}
			client := ""
			if c.ClientPeak > 0 {
				client = measure.MiB(c.ClientPeak)
			}
			table.Row(r.name, seconds(c.Wall), seconds(c.CPU), measure.MiB(c.Peak), c.Reads, measure.MB(c.ReadBytes), c.Files, client)
		}
		if err := table.Print(out); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "\n%s, sizing\n", binary)
	return printSizing(out, stages)
}

func printSizing(out io.Writer, stages []*stage) error {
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

// recordSizing offers the figures of printSizing to the performance page.
func recordSizing(stages []*stage) {
	for _, st := range stages {
		if _, ok := st.result(rowFill); !ok {
			continue
		}
		measure.Record(fmt.Sprint(st, ": node MiB"), mebibytes(st.peak()))
		measure.Record(fmt.Sprint(st, ": local disk MB"), float64(st.Contents.LocalBytes)/1e6)
		if c, ok := st.result(rowCollect); ok {
			measure.Record(fmt.Sprint(st, ": garbage collection s"), c.Wall.Seconds())
		}
		if c, ok := st.result(rowNewNode); ok {
			measure.Record(fmt.Sprint(st, ": new node s"), c.UntilIdle.Seconds())
		}
	}
}
