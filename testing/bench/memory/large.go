package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

// The programs of the row "data".
const (
	current  = "loggia"
	released = "release"
)

// largeResult is one job of one program in the row "data".
type largeResult struct {
	Job     string       `json:"job"`
	Program string       `json:"program"`
	Cost    measure.Cost `json:"cost"`
}

// largeRun runs all jobs of the row "data" on one cluster, so a node's peak includes what earlier jobs left.
type largeRun struct {
	*bench
	program string
	seed    string // the pulled first version
}

// large runs every job over disks made of several copies of the Debian images.
func (b *bench) large(ctx context.Context, program, binary string) (err error) {
	dir := filepath.Join(b.dir, program)
	b.c, err = clusterlab.New(ctx, clusterlab.Options{Loggia: binary, Dir: dir, Regions: []string{regionA, regionB},
		LogLevel: "warn", Config: "deltas: {mode: always}\n"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.c.Close(), os.RemoveAll(dir)) }()
	r := largeRun{b, program, filepath.Join(dir, "seed.raw")}
	rebuilt, bundle := filepath.Join(dir, "rebuilt.raw"), filepath.Join(dir, "bundle")
	var first, second fingerprint
	var feed v1.Feed
	for _, step := range []func() error{
		func() (err error) { first, err = r.publishCopies(ctx, "publish", "v1.raw", "1.0.0"); return err },
		func() error { return r.replicateVersion(ctx, "replicate", "1.0.0") },
		func() error { return r.command(ctx, "pull", "pull", version("1.0.0"), "-o", r.seed) },
		func() error { return first.check(ctx, r.seed) },
		func() (err error) {
			second, err = r.publishCopies(ctx, "publish a rebuild", "v2.raw", "2.0.0")
			return err
		},
		func() error { return r.replicateVersion(ctx, "replicate it with deltas", "2.0.0") },
		func() error {
			return r.command(ctx, "pull it with deltas", "pull", version("2.0.0"), "-o", rebuilt, "--seed", r.seed, "--deltas", "always")
		},
		func() error { return errors.Join(os.Remove(r.seed), second.check(ctx, rebuilt), os.Remove(rebuilt)) },
		func() error {
			return r.command(ctx, "bundle it", "bundle", "create", version("2.0.0"), "--base", version("1.0.0"), "-o", bundle)
		},
		func() error { return os.Remove(bundle) },
		func() error {
			return r.around(ctx, "feed digests of both", func(cli runCLI) error { return r.createFeed(ctx, cli, &feed) })
		},
		func() error {
			return r.around(ctx, "feed download", func(runCLI) error { return r.download(ctx, feed.FilesURL+"/disk/disk-2.0.0.qcow2") })
		},
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// record keeps a job's cost and shows it at once.
func (r largeRun) record(job string, c measure.Cost, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", job, err)
	}
	r.Large = append(r.Large, largeResult{job, r.program, c})
	fmt.Printf("  %-7s  %-24s  command %4s MiB  node a %4s MiB  node b %4s MiB  %6.1f CPU-s\n", r.program, job,
		measure.MiB(c.RSS), measure.MiB(node(c, regionA)), measure.MiB(node(c, regionB)), c.AllCPU().Seconds())
	return nil
}

func (r largeRun) command(ctx context.Context, job string, args ...string) error {
	c, err := r.probe().Run(ctx, r.c.CLI(ctx, regionA, args...))
	return r.record(job, c, err)
}

// around measures a job that the nodes do. The function that run gets executes a command and adds its cost.
func (r largeRun) around(ctx context.Context, job string, run func(cli runCLI) error) error {
	var commands measure.Cost
	c, err := r.probe().Around(func() error {
		return run(func(region string, args ...string) error {
			c, err := measure.Probe{}.Run(ctx, r.c.CLI(ctx, region, args...))
			commands.CPU, commands.RSS = commands.CPU+c.CPU, max(commands.RSS, c.RSS)
			return err
		})
	})
	c.CPU, c.RSS = commands.CPU, commands.RSS
	return r.record(job, c, err)
}

type runCLI func(region string, args ...string) error

func (r largeRun) publishCopies(ctx context.Context, job, image, number string) (fingerprint, error) {
	file := filepath.Join(filepath.Dir(r.seed), "disk.raw")
	written, err := writeCopies(ctx, file, filepath.Join(r.Images, image), r.Copies)
	if err != nil {
		return written, err
	}
	return written, errors.Join(r.command(ctx, job, "publish", file, version(number), "--regions", regionA, "--wait", "local"), os.Remove(file))
}

func (r largeRun) replicateVersion(ctx context.Context, job, number string) error {
	return r.around(ctx, job, func(cli runCLI) error {
		if err := cli(regionA, "version", "update", version(number), "--regions", regionA+","+regionB); err != nil {
			return err
		}
		return cli(regionB, "wait", version(number))
	})
}

// createFeed returns when the feed lists both versions.
func (r largeRun) createFeed(ctx context.Context, cli runCLI, feed *v1.Feed) error {
	err := cli(regionA, "feed", "create", "memory", "--gallery", "memory", "--anonymous")
	for err == nil && feed.Versions < 2 {
		err = errors.Join(backoff.Sleep(ctx, 500*time.Millisecond), r.c.Get(ctx, regionA, "/v1/feeds/memory", feed))
		if feed.Failure != "" {
			return errors.New(feed.Failure)
		}
	}
	return err
}

// download fetches a file without a content encoding and discards it.
func (r largeRun) download(ctx context.Context, url string) error {
	client := r.c.HTTP(regionA)
	client.Timeout = 0
	defer client.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", url, resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body) // fails if the body is shorter than announced
	return err
}

// reportLarge prints the row "data". Only the current binary gets verdicts.
func (b *bench) reportLarge() error {
	t := measure.Table{Head: []string{fmt.Sprintf("%d copies of the Debian image", b.Copies), "program", "CPU s", "command MiB", "node a MiB", "node b MiB"}}
	for _, own := range b.Large {
		if own.Program != current {
			continue
		}
		for _, r := range b.Large {
			if c := r.Cost; r.Job == own.Job {
				t.Row(r.Job, r.Program, fmt.Sprintf("%.1f", c.AllCPU().Seconds()), measure.MiB(c.RSS),
					measure.MiB(node(c, regionA)), measure.MiB(node(c, regionB)))
			}
		}
		peak := max(own.Cost.RSS, node(own.Cost, regionA), node(own.Cost, regionB))
		b.AtMost(fmt.Sprintf("%d copies, %s: peak memory of a process", b.Copies, own.Job), float64(peak)/(1<<20), maxMemory>>20, "MiB")
	}
	fmt.Println()
	return t.Print(os.Stdout)
}
