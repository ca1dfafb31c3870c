// Command encryption compares the CPU time of publishing and pulling a disk with and without encryption.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
)

const (
	region   = "a"
	maxRatio = 1.25
)

var (
	binary = flag.String("loggia", "bin/loggia", "the binary")
	mib    = flag.Int64("mib", 512, "size of the disk, whose data is incompressible: the worst case")
	rounds = flag.Int("rounds", 5, "interleaved runs; the median counts")
)

func main() { clusterlab.Main("encryption", run) }

func run(ctx context.Context) error {
	if flag.Parse(); *mib < 1 || *rounds < 1 {
		return errors.New("-mib and -rounds must be at least 1")
	}
	dir, err := os.MkdirTemp("", "loggia-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := clusterlab.New(ctx, clusterlab.Options{Loggia: *binary, Dir: dir, Regions: []string{region}})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Run(ctx, io.Discard, region, "encryption-set", "create", "bench"); err != nil {
		return err
	}
	var publish, pull [2][]time.Duration // plain, encrypted
	in, out := filepath.Join(dir, "in"), filepath.Join(dir, "out")
	for n := range 2 * *rounds {
		version := fmt.Sprintf("g/i%d/1.0.0", n)
		args := []string{"publish", in, version}
		if n%2 == 1 {
			args = append(args, "--encryption-set", "bench")
		}
		if err := disks.Random(in, *mib<<20, uint64(n+1)); err != nil {
			return err
		}
		if err := errors.Join(record(ctx, c, &publish[n%2], args...), record(ctx, c, &pull[n%2], "pull", version, "-o", out),
			disks.Equal(in, out), os.Remove(in), os.Remove(out)); err != nil {
			return err
		}
	}
	return errors.Join(report("publish", publish), report("pull", pull))
}

// record runs a command and appends the CPU time of the command and the node.
func record(ctx context.Context, c *clusterlab.Cluster, to *[]time.Duration, args ...string) error {
	before, err := measure.CPU(c.Node(region).PID())
	if err != nil {
		return err
	}
	cmd := c.CLI(ctx, region, args...)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("loggia %s: %w: %s", args[0], err, output)
	}
	after, err := measure.CPU(c.Node(region).PID())
	*to = append(*to, after-before+cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	return err
}

func report(job string, runs [2][]time.Duration) error {
	median := func(d []time.Duration) float64 { return slices.Sorted(slices.Values(d))[len(d)/2].Seconds() }
	plain, encrypted := median(runs[0]), median(runs[1])
	fmt.Printf("%-8s plain %.2f s  encrypted %.2f s  ratio %.2f\n", job, plain, encrypted, encrypted/plain)
	if encrypted > maxRatio*plain {
		return fmt.Errorf("an encrypted %s takes more than %.2f times the CPU time of a plain one", job, maxRatio)
	}
	return nil
}
