package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
)

// result covers the time from adding all regions to a version until the last one has it.
type result struct {
	Regions        int     `json:"regions"`
	Seconds        float64 `json:"seconds"`
	CPUPerRegion   float64 `json:"cpuSecondsPerRegion"` // the mean of all servers, including the leader
	LeaderCPU      float64 `json:"leaderCpuSeconds"`
	Connections    int     `json:"peakConnections"`
	MostOfNonVoter int     `json:"mostSocketsOfNonVoter"`
	Entries        uint64  `json:"raftEntries"`
	Elections      int     `json:"elections"`    // attempts, including those that failed their pre-vote
	OriginCopies   float64 `json:"originCopies"` // what it read from its store or its cache

	IdleCPU float64 `json:"idleCpuSeconds"` // of all servers, in the idle phase before that time
}

func (r result) allCPU() float64 { return r.CPUPerRegion * float64(r.Regions) }

const version = "bench/disk/1.0.0"

// cluster has its leader in the first region, and the origin in the second.
type cluster struct {
	*clusterlab.Cluster
	regions []string
}

func (b *bench) measure(ctx context.Context, binary string, size int) (r result, err error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	dir, err := os.MkdirTemp(b.work, "loggia-regions-")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	var c cluster
	for i := range size {
		c.regions = append(c.regions, fmt.Sprintf("r%03d", i))
	}
	c.Cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: binary, Dir: dir, Regions: c.regions, Voters: voters})
	if err != nil {
		return r, err
	}
	defer func() {
		if err != nil && ctx.Err() == nil { // a timeout kills the servers
			err = errors.Join(err, c.Exited())
		}
		err = errors.Join(err, c.Close())
	}()
	file, imageSize := filepath.Join(dir, "disk.raw"), int64(b.mib)<<20
	if err := disks.Random(file, imageSize, 1); err != nil {
		return r, err
	}
	if _, err := c.Run(ctx, io.Discard, c.regions[1], "publish", file, version, "--wait", "local"); err != nil {
		return r, err
	}
	idle, err := c.idleCPU(ctx, b.idle)
	if err != nil {
		return r, err
	}
	r, err = c.replicate(ctx, imageSize)
	r.IdleCPU = idle.Seconds()
	return r, err
}

// settleTime lets the catalogs, backups and gossip of the cluster's start end.
const settleTime = 15 * time.Second

// idleCPU returns the CPU time that all servers use in a period without requests.
func (c cluster) idleCPU(ctx context.Context, period time.Duration) (time.Duration, error) {
	var totals []time.Duration
	for _, wait := range []time.Duration{settleTime, period} {
		if err := backoff.Sleep(ctx, wait); err != nil {
			return 0, err
		}
		n, err := c.counters(ctx)
		if err != nil {
			return 0, err
		}
		totals = append(totals, n.cpu)
	}
	return totals[1] - totals[0], nil
}

func (c cluster) replicate(ctx context.Context, imageSize int64) (result, error) {
	r := result{Regions: len(c.regions)}
	before, err := c.counters(ctx)
	if err != nil {
		return r, err
	}
	sampling, stop := context.WithCancel(ctx)
	var sampler errgroup.Group
	sampler.Go(func() error { return c.sampleSockets(sampling, &r) })
	began := time.Now()
	var progress bytes.Buffer
	_, err = c.Run(ctx, &progress, c.regions[0], "version", "update", version, "--regions", strings.Join(c.regions, ","), "--wait", "all")
	took := time.Since(began)
	stop()
	if err := errors.Join(err, sampler.Wait()); err != nil {
		return r, fmt.Errorf("%w\n%s", err, progress.Bytes()[max(0, progress.Len()-2000):])
	}
	after, err := c.counters(ctx)
	r.Seconds = took.Seconds()
	r.CPUPerRegion = (after.cpu - before.cpu).Seconds() / float64(r.Regions)
	r.LeaderCPU = (after.leaderCPU - before.leaderCPU).Seconds()
	r.Entries, r.Elections = after.applied-before.applied, after.elections-before.elections
	r.OriginCopies = (after.originRead - before.originRead) / float64(imageSize)
	return r, err
}

// counters are totals since the cluster started.
type counters struct {
	cpu, leaderCPU time.Duration
	applied        uint64
	elections      int
	originRead     float64
}

func (c cluster) counters(ctx context.Context) (n counters, err error) {
	for i, region := range c.regions {
		cpu, err := measure.CPU(c.Node(region).PID())
		if err != nil {
			return n, err
		}
		n.cpu += cpu
		if i == 0 {
			n.leaderCPU = cpu
		}
	}
	for _, region := range c.regions[:voters] {
		log, err := os.ReadFile(c.Log(region))
		if err != nil {
			return n, err
		}
		n.elections += bytes.Count(log, []byte("starting election"))
	}
	if n.elections == 0 {
		return n, errors.New("the logs do not show the first election, so they would not show others")
	}
	var status v1.Status
	if err := c.Get(ctx, c.regions[0], "/v1/status?versions=none", &status); err != nil {
		return n, err
	}
	n.applied = status.Applied
	for _, metric := range []string{`loggia_store_bytes_total{direction="received"`, "loggia_read_cache_hit_bytes_total"} {
		read, err := c.Metric(ctx, c.regions[1], metric)
		if err != nil {
			return n, err
		}
		n.originRead += read
	}
	return n, nil
}

// sampleSockets records the peak numbers of sockets, every 2 s and once more when ctx ends.
func (c cluster) sampleSockets(ctx context.Context, r *result) error {
	for ctx.Err() == nil {
		select {
		case <-time.After(2 * time.Second):
		case <-ctx.Done():
		}
		total := 0
		for i, region := range c.regions {
			n, err := connections(c.Node(region).PID())
			if err != nil {
				return err
			}
			total += n
			if i >= voters {
				r.MostOfNonVoter = max(r.MostOfNonVoter, n)
			}
		}
		r.Connections = max(r.Connections, total/2)
	}
	return nil
}

// connections counts the sockets of a server, without its TLS listener and the two of gossip.
func connections(pid int) (int, error) {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	files, err := os.ReadDir(dir)
	n := -3
	for _, f := range files {
		target, _ := os.Readlink(filepath.Join(dir, f.Name())) // it may be closed by now
		if strings.HasPrefix(target, "socket:") {
			n++
		}
	}
	return n, err
}
