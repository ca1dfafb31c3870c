package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"loggia/internal/budget"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

// fullBudget is the memory budget of each process in the row full, and the most that its peak may be.
const fullBudget = 512 << 20

// runFull publishes one disk that is full of data into a bucket, replicates it to a second one, and compares a pull
// from there with the source.
func (b *bench) runFull(ctx context.Context) (err error) {
	dir := filepath.Join(b.dir, "full")
	disk := generatedDisk{seed: b.Seed, size: (int64(b.FullGB*1e9) + generatedBlock - 1) / generatedBlock * generatedBlock}
	fmt.Printf("peak memory (VmHWM) with one disk of %g GB on %s, with a budget of %d MiB\n", b.FullGB, b.S3, fullBudget>>20)
	file := filepath.Join(b.dir, "full.qcow2")
	if err := disk.writeQCOW2(ctx, file); err != nil {
		return err
	}

	// The nodes and the commands inherit the variable.
	if err := os.Setenv(budget.MemoryVariable, fmt.Sprint(fullBudget)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Unsetenv(budget.MemoryVariable)) }()
	b.c, err = clusterlab.New(ctx, clusterlab.Options{Loggia: b.Loggia, Dir: dir, Regions: []string{regionA, regionB},
		S3: b.S3, LogLevel: "warn", MemoryCap: clusterlab.MemoryCap(fullBudget, &b.Verdicts)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.c.Exited(), b.c.Close(), os.RemoveAll(dir)) }()

	name := version("1.0.0")
	cost, err := b.probe().Run(ctx, b.c.CLI(ctx, regionA, "publish", file, name, "--wait", "local"))
	if err := b.keepFull("publish", cost, errors.Join(err, os.Remove(file))); err != nil {
		return err
	}
	cost, err = b.probe().Around(func() error {
		if _, err := b.c.Run(ctx, io.Discard, regionA, "version", "update", name, "--regions", regionA+","+regionB); err != nil {
			return err
		}
		_, err := b.c.Run(ctx, io.Discard, regionB, "wait", name)
		return err
	})
	if err := b.keepFull("replicate", cost, err); err != nil {
		return err
	}
	stored, err := b.c.Usage(ctx, regionB)
	if err != nil {
		return err
	}
	fmt.Printf("  the second bucket holds %s MB in %d objects\n", measure.MB(stored.Bytes), stored.Objects)

	pulled := &comparison{disk: disk}
	pull := b.c.CLI(ctx, regionB, "pull", name, "-o", "-", "--links=never") // the node must carry the data
	pull.Stdout = pulled
	cost, err = b.probe().Run(ctx, pull)
	return b.keepFull("pull and compare", cost, errors.Join(err, pulled.complete()))
}

// keepFull records and judges one job of the row full.
func (b *bench) keepFull(job string, c measure.Cost, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", job, err)
	}
	b.Full = append(b.Full, largeResult{job, current, c})
	measure.RecordCost(job, c, regionA, regionB)
	fmt.Printf("  %-16s  command %4s MiB  node a %4s MiB  node b %4s MiB  %6.1f CPU-s  %v\n", job, measure.MiB(c.RSS),
		measure.MiB(node(c, regionA)), measure.MiB(node(c, regionB)), c.AllCPU().Seconds(), c.Wall.Round(time.Second))
	peak := max(c.RSS, node(c, regionA), node(c, regionB))
	b.AtMost(fmt.Sprintf("%g GB, %s: peak memory of a process", b.FullGB, job), float64(peak)/(1<<20), fullBudget>>20, "MiB")
	return nil
}
