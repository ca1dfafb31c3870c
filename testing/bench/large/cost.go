package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"loggia/internal/backoff"
	"loggia/testing/bench/measure"
)

// A node is idle if it uses at most idleCPU within idleWindow.
const (
	idleWindow = time.Second
	idleCPU    = 20 * time.Millisecond
)

// cost is what the measured node spent on a job, including the background work that followed it.
type cost struct {
	Wall      time.Duration `json:"wall"`      // until the job's result; nanoseconds, as all durations here
	UntilIdle time.Duration `json:"untilIdle"` // until the background work had ended too
	usage
	ResultCPU time.Duration `json:"resultCPU"` // the part of CPU that was used until the result

	Peak  int64 `json:"peak"`      // memory, in bytes
	Files int   `json:"openFiles"` // after the job, including sockets

	ClientPeak     int64 `json:"clientPeak,omitempty"`     // of loggia pull or loggia nbd
	ClientReceived int64 `json:"clientReceived,omitempty"` // bytes that loggia nbd has read

	GB      float64 `json:"gb"` // the data that the store stood for
	Failure string  `json:"failure,omitempty"`
}

// usage holds the counters of a process. Reads cover files and sockets.
type usage struct {
	CPU       time.Duration `json:"cpu"`
	Reads     int64         `json:"reads"`
	ReadBytes int64         `json:"readBytes"`
}

func usageOf(pid int) (u usage, err error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return u, err
	}
	var written int64
	if _, err := fmt.Sscanf(string(raw), "rchar: %d\nwchar: %d\nsyscr: %d", &u.ReadBytes, &written, &u.Reads); err != nil {
		return u, fmt.Errorf("/proc/%d/io: %w", pid, err)
	}
	u.CPU, err = measure.CPU(pid)
	return u, err
}

// measure waits until the node is idle, runs a job, and waits again.
func (s *site) measure(ctx context.Context, job func() error) (cost, error) {
	if _, err := s.awaitIdle(ctx); err != nil {
		return cost{}, err
	}
	if err := measure.ResetPeak(s.pid()); err != nil {
		return cost{}, err
	}
	before, err := usageOf(s.pid())
	if err != nil {
		return cost{}, err
	}
	return s.measureSince(ctx, before, job)
}

// measureSince runs a job at once, and counts the node's usage from before.
func (s *site) measureSince(ctx context.Context, before usage, job func() error) (c cost, err error) {
	stopProfiles := s.startProfiles(ctx)
	defer func() { err = errors.Join(err, stopProfiles()) }()

	began := time.Now()
	if err := job(); err != nil {
		return c, err
	}
	c.Wall = time.Since(began)
	atResult, err := measure.CPU(s.pid())
	if err != nil {
		return c, err
	}
	c.ResultCPU = atResult - before.CPU
	idleSince, err := s.awaitIdle(ctx)
	if err != nil {
		return c, err
	}
	c.UntilIdle = idleSince.Sub(began)

	after, usageErr := usageOf(s.pid())
	files, filesErr := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.pid()))
	c.usage = usage{CPU: after.CPU - before.CPU, Reads: after.Reads - before.Reads, ReadBytes: after.ReadBytes - before.ReadBytes}
	c.Files = len(files)
	c.GB = s.heldGB()
	c.Peak, err = measure.PeakRSS(s.pid())
	return c, errors.Join(err, usageErr, filesErr)
}

// awaitIdle waits until the node is idle, and returns since when it has been.
func (s *site) awaitIdle(ctx context.Context) (time.Time, error) {
	for {
		since := time.Now()
		before, err := measure.CPU(s.pid())
		if err != nil {
			return since, err
		}
		if err := backoff.Sleep(ctx, idleWindow); err != nil {
			return since, fmt.Errorf("wait until the node is idle: %w", err)
		}
		after, err := measure.CPU(s.pid())
		if err != nil || after-before <= idleCPU {
			return since, err
		}
	}
}
