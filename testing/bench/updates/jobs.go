package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/testing/harness/disks"
)

// The jobs that the code refers to.
const (
	jobPublish     = "publish"
	jobEstimate    = "replicate-dry-run"
	jobReplicate   = "replicate"
	jobVerify      = "verify"
	jobImport      = "bundle-import"
	jobPull        = "seeded-pull"
	jobPullCurrent = "current-pull"
	jobAgent       = "agent"
	jobFill        = "nbd-fill"
	jobNBDCopy     = "nbdcopy"
	jobFeed        = "feed"
	jobFeedKnown   = "feed-known"
	jobCasync      = "casync"
	jobRsync       = "rsync"
)

const pollInterval = 50 * time.Millisecond

// job is one path of an update. It prepares what it needs, unless an earlier job has, and checks its output.
type job struct {
	name string
	run  func(*site, context.Context) (cost, error)
}

func (j job) String() string { return j.name }

// allJobs run in this order.
var allJobs = []job{
	{"publish-dry-run", (*site).estimatePublish},
	{jobPublish, (*site).publishNew},
	{jobEstimate, (*site).estimateReplication},
	{jobReplicate, (*site).replicateUpdate},
	{"diff", (*site).diff},
	{jobVerify, (*site).verify},
	{"version-copy", (*site).copyVersion},
	{"bundle-create", (*site).createBundle},
	{jobImport, (*site).importBundle},
	{"bundle-extract", (*site).extractBundle},
	{"delta-pull", (*site).pullDeltas},
	{jobPull, (*site).pullSeeded},
	{jobPullCurrent, (*site).pullOntoCurrent},
	{jobCasync, (*site).casync},
	{jobRsync, (*site).rsync},
	{jobAgent, (*site).updateAgent},
	{jobFill, (*site).fillOverNBD},
	{jobNBDCopy, (*site).copyOverNBD},
	{jobFeed, (*site).addToFeed},
	{jobFeedKnown, (*site).addKnownToFeed},
}

func (s *site) runJobs(ctx context.Context, found *results) error {
	began := time.Now()
	if err := s.publishOld(ctx, found); err != nil {
		return err
	}
	for _, j := range allJobs {
		if !s.selected(j.name) && j.name != jobPublish {
			continue
		}
		c, err := j.run(s, ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", j.name, errors.Join(err, s.cluster.Exited()))
		}
		found.Costs[j.name] = c
		fmt.Printf("%s, %s: %.1f s of CPU time; done after %.0f s\n", found.Update, j.name, c.CPU.Seconds(), time.Since(began).Seconds())
	}
	return nil
}

func (s *site) estimatePublish(ctx context.Context) (cost, error) {
	return s.measureCommand(ctx, "publish", s.disk(), newVersion, "--regions", source, "--dry-run")
}

func (s *site) estimateReplication(ctx context.Context) (cost, error) {
	return s.measureCommand(ctx, "version", "update", newVersion, "--regions", source+","+replica, "--dry-run")
}

func (s *site) publishNew(ctx context.Context) (cost, error) {
	return s.measureCommand(ctx, "publish", s.disk(), newVersion, "--regions", source)
}

func (s *site) diff(ctx context.Context) (cost, error) {
	return s.measureCommand(ctx, "diff", oldVersion, newVersion)
}

func (s *site) verify(ctx context.Context) (cost, error) {
	return s.measureCommand(ctx, "verify", s.disk(), newVersion)
}

func (s *site) copyVersion(ctx context.Context) (cost, error) {
	return s.measureCommand(ctx, "version", "copy", newVersion, "copies/disk/1.0.0", "--regions", source)
}

func (s *site) replicateUpdate(ctx context.Context) (cost, error) {
	return s.measure(ctx, source, replica, func() error {
		return s.run(ctx, "version", "update", newVersion, "--regions", source+","+replica, "--wait", "all")
	})
}

func (s *site) createBundle(ctx context.Context) (cost, error) {
	return s.measureCommand(ctx, "bundle", "create", newVersion, "--base", oldVersion, "-o", s.path("bundle"))
}

func (s *site) bundle(ctx context.Context) (file string, err error) {
	file = s.path("bundle")
	if _, err = os.Stat(file); err != nil {
		_, err = s.createBundle(ctx)
	}
	return file, err
}

// importBundle imports into a region whose store has only the old version.
func (s *site) importBundle(ctx context.Context) (cost, error) {
	file, err := s.bundle(ctx)
	if err != nil {
		return cost{}, err
	}
	return s.measure(ctx, client, offline, func() error {
		return s.run(ctx, "bundle", "import", file, "imported/disk/1.0.0", "--base", oldVersion,
			"--regions", offline, "--address", s.cluster.Address(offline))
	})
}

func (s *site) extractBundle(ctx context.Context) (cost, error) {
	file, err := s.bundle(ctx)
	if err != nil {
		return cost{}, err
	}
	c, err := s.measureSeeded(ctx, "bundle", "extract", file)
	return c, errors.Join(err, s.checkOutput())
}

// measureSeeded measures a command that writes the output from the seed.
func (s *site) measureSeeded(ctx context.Context, args ...string) (cost, error) {
	seed, err := s.seed(ctx)
	if err != nil {
		return cost{}, err
	}
	return s.measureCommand(ctx, append(args, "--seed", seed, "-o", s.output())...)
}

func (s *site) pullDeltas(ctx context.Context) (cost, error) {
	c, err := s.measureSeeded(ctx, "pull", newVersion, "--deltas", "always")
	return c, errors.Join(err, s.checkOutput())
}

// pullSeeded leaves its output to pullOntoCurrent, if that runs.
func (s *site) pullSeeded(ctx context.Context) (cost, error) {
	c, err := s.measureSeeded(ctx, "pull", newVersion)
	if s.selected(jobPullCurrent) {
		return c, errors.Join(err, disks.Equal(s.disk(), s.output()))
	}
	return c, errors.Join(err, s.checkOutput())
}

func (s *site) pullOntoCurrent(ctx context.Context) (cost, error) {
	pull := []string{"pull", newVersion, "-o", s.output()}
	if !s.selected(jobPull) {
		if err := s.run(ctx, pull...); err != nil {
			return cost{}, err
		}
	}
	c, err := s.measureCommand(ctx, pull...)
	return c, errors.Join(err, s.checkOutput())
}

// updateAgent measures the fourth installation of a host that keeps 2 versions, and so has begun to delete old ones.
func (s *site) updateAgent(ctx context.Context) (c cost, err error) {
	const channel = image + "/stable"
	dir := s.path("host")
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	identity, err := s.cluster.Run(ctx, io.Discard, client, "host", "add", "host", "--scope", "updates")
	config := fmt.Sprintf("%s\nstate: %q\nimages: [{follow: %s, keep: 2, directory: {path: %q, format: raw}}]\n",
		identity, dir+"/state", channel, dir+"/images")
	if err := errors.Join(err, os.Mkdir(dir, 0o700), os.WriteFile(dir+"/host.yaml", []byte(config), 0o600)); err != nil {
		return c, err
	}
	for _, number := range slices.Concat(earlierNumbers, []string{oldNumber, newNumber}) {
		if err := s.run(ctx, "channel", "set", channel, number); err != nil {
			return c, err
		}
		agent := s.cluster.CLI(ctx, client, "agent", "--config", dir+"/host.yaml", "--once")
		agent.Env = []string{"HOME=" + dir} // without the operator's token or cache
		if c, err = s.measure(ctx, client, source, func() error { return runCommand(agent) }); err != nil {
			return c, err
		}
	}
	return c, disks.Equal(s.disk(), dir+"/images/disk-stable.raw")
}

// addToFeed measures the time until a feed lists a new version with the new disk. That needs the digests of its files.
func (s *site) addToFeed(ctx context.Context) (cost, error) {
	if err := s.run(ctx, "gallery", "create", "feed"); err != nil {
		return cost{}, err
	}
	if err := s.run(ctx, "feed", "create", "feed", "--gallery", "feed", "--anonymous"); err != nil {
		return cost{}, err
	}
	return s.copyToFeed(ctx, 1)
}

// addKnownToFeed adds another version with the same disk, as a promotion does.
func (s *site) addKnownToFeed(ctx context.Context) (cost, error) {
	if !s.selected(jobFeed) {
		if _, err := s.addToFeed(ctx); err != nil {
			return cost{}, err
		}
	}
	return s.copyToFeed(ctx, 2)
}

// copyToFeed adds the feed's nth version.
func (s *site) copyToFeed(ctx context.Context, n int) (cost, error) {
	return s.measure(ctx, client, source, func() error {
		if err := s.run(ctx, "version", "copy", newVersion, fmt.Sprintf("feed/disk/%d.0.0", n), "--regions", source); err != nil {
			return err
		}
		for {
			var feeds v1.List[v1.Feed]
			if err := s.cluster.Get(ctx, source, "/v1/feeds", &feeds); err != nil {
				return err
			}
			if slices.ContainsFunc(feeds.Value, func(f v1.Feed) bool { return f.Versions == n }) {
				return nil
			}
			if err := backoff.Sleep(ctx, 5*pollInterval); err != nil {
				return err
			}
		}
	})
}
