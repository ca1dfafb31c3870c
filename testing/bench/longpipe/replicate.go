package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
)

// The goals for replication.
const (
	minUtilization = 0.8 // utilization of the high-latency link
	maxV1Slowdown  = 1.1 // times the ideal transfer time of the real image
	mostV2         = 1.2
)

// long measures one replication over the high-latency link.
func (b *bench) long(ctx context.Context) error {
	return b.between(ctx, "long", b.Far, func(c *clusterlab.Cluster) error {
		file := filepath.Join(b.dir, "disk.raw")
		if err := disks.Random(file, int64(b.MiB)<<20, 1); err != nil {
			return err
		}
		f, err := replicate(ctx, c, file, "1.0.0", fmt.Sprintf("replicate %d MiB", b.MiB))
		if err != nil {
			return err
		}
		f.RTT = b.Far
		b.Flows = append(b.Flows, f)
		b.AtLeast("long line: share of the line, first to last byte", f.share(b.RateMbit), minUtilization, "")
		return os.Remove(file)
	})
}

// plain is the number of TCP streams in the baseline for the low-latency link. It is about the number of requests that
// a replication has in flight there.
const plain = 4

// images replicates the real images over the low-latency link. As a baseline, it then sends as many bytes as the first
// image took over plain TCP.
func (b *bench) images(ctx context.Context) error {
	if err := b.copies(ctx); err != nil {
		return err
	}
	v1 := b.Flows[len(b.Flows)-2]
	_, err := b.plainTCP(ctx, b.Near, plain, v1.Bytes)
	return err
}

func (b *bench) copies(ctx context.Context) error {
	return b.between(ctx, "images", b.Near, func(c *clusterlab.Cluster) error {
		for i, goal := range []float64{maxV1Slowdown, mostV2} {
			name := fmt.Sprintf("v%d", i+1)
			f, err := replicate(ctx, c, filepath.Join(b.Images, name+".raw"), fmt.Sprintf("%d.0.0", i+1), "replicate "+name)
			if err != nil {
				return err
			}
			f.RTT = b.Near
			b.Flows = append(b.Flows, f)
			b.AtMost(fmt.Sprintf("%s at %s: asked to done, in the time of its bytes on the line", f.Name, b.Near), f.Whole.Seconds()/f.ideal(b.RateMbit).Seconds(), goal, "")
		}
		return nil
	})
}

// between creates two regions with a link between them.
func (b *bench) between(ctx context.Context, name string, rtt time.Duration, job func(*clusterlab.Cluster) error) (err error) {
	dir := filepath.Join(b.dir, name)
	c, err := clusterlab.New(ctx, clusterlab.Options{Loggia: b.Loggia, Dir: dir, LogLevel: "warn",
		Regions: []string{near, far}, Networks: true, RTT: rtt, RateMbit: b.RateMbit, Buffer: b.Buffer})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close(), os.RemoveAll(dir)) }()
	return job(c)
}

// replicate publishes a file in the near region and observes its replication to the far one.
func replicate(ctx context.Context, c *clusterlab.Cluster, file, number, name string) (flow, error) {
	version := "longpipe/disk/" + number
	if _, err := c.Run(ctx, io.Discard, near, "publish", file, version, "--wait", "local"); err != nil {
		return flow{}, err
	}
	return observe(ctx, c.Lab, near, far, name, func() error {
		if _, err := c.Run(ctx, io.Discard, near, "version", "update", version, "--regions", near+","+far); err != nil {
			return err
		}
		_, err := c.Run(ctx, io.Discard, far, "wait", version) // notified at once, whereas polling would add delay
		return err
	})
}
