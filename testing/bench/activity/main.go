// Command activity measures a node's memory and query time with a long activity log.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const (
	region      = "a"
	repetitions = 11

	maxQueryMillis = 200
	maxPeakMiB     = 256
)

func main() {
	binary := flag.String("loggia", "bin/loggia", "the binary")
	events := flag.Int("events", 1_000_000, "events in the log")
	span := flag.Duration("span", 23*time.Hour, "period that the events cover; by default a one-day query must search them all")
	clusterlab.Main("activity", func(ctx context.Context) (err error) {
		flag.Parse()
		o := clusterlab.Options{Regions: []string{region}, LogLevel: "warn"}
		if o.Loggia, err = filepath.Abs(*binary); err != nil {
			return err
		}
		if o.Dir, err = os.MkdirTemp("", "loggia-activity-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
		cluster, err := clusterlab.New(ctx, o)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, cluster.Close()) }()
		if err := load(ctx, cluster, o.Dir, *events, *span); err != nil {
			return err
		}
		return run(ctx, cluster)
	})
}

func run(ctx context.Context, cluster *clusterlab.Cluster) error {
	cl, err := client.New(client.Options{Addresses: []string{cluster.Address(region)}, Token: cluster.Token(), CACert: cluster.CACert()})
	if err != nil {
		return err
	}
	defer cl.Close()
	node := cluster.Node(region)
	before, err := measure.CPU(node.PID())
	if err != nil {
		return err
	}
	var times []time.Duration
	found := 0
	for i := range repetitions {
		began := time.Now()
		page, err := cl.Activity(ctx, v1.ActivityQuery{Scope: resourceID(i * 131), Since: began.Add(-24 * time.Hour), Limit: v1.MaxActivityLimit})
		if err != nil {
			return err
		}
		times, found = append(times, time.Since(began)), found+len(page.Value)
	}
	if found == 0 {
		return errors.New("the queries found no events; raise -events")
	}
	after, cpuErr := measure.CPU(node.PID())
	verified, verifyErr := cl.VerifyActivity(ctx)
	peak, peakErr := node.PeakRSS()
	if err := errors.Join(cpuErr, verifyErr, peakErr); err != nil {
		return err
	}
	fmt.Printf("%d events verified; a query finds %d events and takes %s of CPU time\n",
		verified.Events, found/repetitions, (after-before)/repetitions)
	slices.Sort(times)
	var verdicts measure.Verdicts
	verdicts.AtMost("one-day query for one resource, median", times[repetitions/2].Seconds()*1000, maxQueryMillis, "ms")
	verdicts.AtMost("peak memory of the node", float64(peak>>20), maxPeakMiB, "MiB")
	return errors.Join(verdicts.Print(os.Stdout), verdicts.Err())
}
