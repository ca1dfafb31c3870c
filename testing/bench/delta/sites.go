package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
)

const (
	// The regions.
	source = "source"
	target = "target"

	// The programs.
	current  = "loggia"
	released = "release"

	oldVersion = "delta/disk/1.0.0"
	newVersion = "delta/disk/2.0.0"

	slowMbit  = 20
	fastMbit  = 1000
	roundTrip = 20 * time.Millisecond
)

// sites is a new cluster of two regions.
type sites struct {
	*clusterlab.Cluster
	dir string
}

// withSites runs job on two regions with a link of a rate; 0 is a link without a limit or latency.
func withSites(ctx context.Context, dir, binary string, mbit int, config string, job func(sites) error) error {
	o := clusterlab.Options{Loggia: binary, Config: config}
	if mbit > 0 {
		o.RTT, o.RateMbit = roundTrip, mbit
	}
	return withOptions(ctx, dir, o, job)
}

// withOptions runs job on two regions, each in its own network namespace.
func withOptions(ctx context.Context, dir string, o clusterlab.Options, job func(sites) error) (err error) {
	if dir, err = os.MkdirTemp(dir, "sites"); err != nil {
		return err
	}
	o.Dir, o.LogLevel = dir, "warn"
	o.Regions, o.Networks = []string{source, target}, true
	c, err := clusterlab.New(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close(), os.RemoveAll(dir)) }()
	return job(sites{c, dir})
}

func (s sites) publish(ctx context.Context, region, file, version string) error {
	_, err := s.Run(ctx, io.Discard, region, "publish", file, version, "--regions", region, "--wait", "local")
	return err
}

// prepare leaves the old version in both regions and the new one at the source. The old image is also published at the
// target, so that its data need not cross the link.
func (s sites) prepare(ctx context.Context, oldFile, newFile string) error {
	if err := errors.Join(s.publish(ctx, source, oldFile, oldVersion), s.publish(ctx, target, oldFile, "delta/local/1.0.0")); err != nil {
		return err
	}
	if _, err := s.replicate(ctx, oldVersion, source, target); err != nil {
		return err
	}
	return s.publish(ctx, source, newFile, newVersion)
}

func (s sites) probe() measure.Probe {
	return measure.Probe{Servers: map[string]int{source: s.Node(source).PID(), target: s.Node(target).PID()},
		Wire: func() (map[string]int64, error) {
			t, err := s.Lab.Between(source, target)
			return map[string]int64{"link": t.Sent + t.Received}, err
		}}
}

// replicate measures from the request to the completed replica.
func (s sites) replicate(ctx context.Context, version, from, to string) (result, error) {
	cost, err := s.probe().Around(func() error {
		if _, err := s.Run(ctx, io.Discard, from, "version", "update", version, "--regions", from+","+to); err != nil {
			return err
		}
		_, err := s.Run(ctx, io.Discard, to, "wait", version)
		return err
	})
	if err != nil {
		return result{}, err
	}
	r := result{Bytes: cost.WireBytes(), Cost: cost}
	status, err := s.Status(ctx, to, version)
	for _, region := range status.Regions {
		if region.Region == to {
			r.Sent = region.Replicas[0].Sent
		}
	}
	return r, err
}

// pull measures a client in one region that reads from a node, and compares the output with a file.
func (s sites) pull(ctx context.Context, client, node, version, file string, flags ...string) (result, error) {
	out := filepath.Join(s.dir, "pulled.raw")
	args := append([]string{"pull", version, "-o", out, "--address", s.Address(node)}, flags...)
	cost, err := s.probe().Run(ctx, s.CLI(ctx, client, args...))
	if err != nil {
		return result{}, err
	}
	return result{Bytes: cost.WireBytes(), Cost: cost}, errors.Join(disks.Equal(file, out), os.Remove(out))
}
