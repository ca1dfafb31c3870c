package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"loggia/testing/bench/measure"
)

// cost is what the commands, the nodes and the S3 servers together spent on a job.
type cost struct {
	Wall     time.Duration `json:"wall"` // nanoseconds, as all durations here
	CPU      time.Duration `json:"cpu"`
	NodesCPU time.Duration `json:"nodesCPU"` // the part of CPU that the nodes and the S3 servers used
	Network  int64         `json:"network"`  // bytes on the job's link, in both directions and with headers
	Written  int64         `json:"written"`  // bytes, to disk
	Stores   int64         `json:"stores"`   // bytes between the nodes and their stores
}

// measure runs a job whose commands have ended when it returns. It counts the traffic between two network namespaces.
func (s *site) measure(ctx context.Context, from, to string, job func() error) (cost, error) {
	unix.Sync() // a page that is already dirty would not count as written
	before, err := s.counters(ctx, from, to)
	if err != nil {
		return cost{}, err
	}
	began := time.Now()
	if err := job(); err != nil {
		return cost{}, err
	}
	wall := time.Since(began)
	after, err := s.counters(ctx, from, to)
	return cost{Wall: wall, CPU: after.CPU - before.CPU, NodesCPU: after.NodesCPU - before.NodesCPU,
		Network: after.Network - before.Network, Written: after.Written - before.Written, Stores: after.Stores - before.Stores}, err
}

// measureCommand measures a loggia command of the client.
func (s *site) measureCommand(ctx context.Context, args ...string) (cost, error) {
	return s.measure(ctx, client, source, func() error { return s.run(ctx, args...) })
}

// counters returns the totals of the servers, and of all commands that have ended.
func (s *site) counters(ctx context.Context, from, to string) (c cost, err error) {
	for _, region := range regions {
		pids := []int{s.cluster.Node(region).PID()}
		if bucket := s.cluster.S3(region); bucket != nil {
			pids = append(pids, bucket.PID)
		}
		for _, pid := range pids {
			cpu, cpuErr := measure.CPU(pid)
			written, writtenErr := writtenBy(pid)
			if err := errors.Join(cpuErr, writtenErr); err != nil {
				return c, err
			}
			c.NodesCPU += cpu
			c.Written += written
		}
		moved, err := s.cluster.Metric(ctx, region, "loggia_store_bytes_total")
		if err != nil {
			return c, err
		}
		c.Stores += int64(moved)
	}

	var commands unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_CHILDREN, &commands); err != nil {
		return c, err
	}
	c.CPU = c.NodesCPU + time.Duration(commands.Utime.Nano()+commands.Stime.Nano())
	c.Written += int64(commands.Oublock) * 512

	traffic, err := s.cluster.Lab.Between(from, to)
	c.Network = traffic.Sent + traffic.Received
	return c, err
}

// writtenBy returns the bytes that a process has written to disk.
func writtenBy(pid int) (n int64, err error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(raw), "\nwrite_bytes:")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		return 0, fmt.Errorf("/proc/%d/io: write_bytes: %w", pid, err)
	}
	return n, nil
}
