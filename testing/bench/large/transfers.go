package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sync/errgroup"

	"loggia/diskformat"
	"loggia/testing/bench/measure"
)

const (
	fillerGB    = 10 // of each image that fills a store
	skeletonGB  = 30 // of each skeleton, whose index is one segment as large as merges make them
	probeGB     = 1  // of each image that a job moves
	probes      = 3  // the images of one job, so that it takes many ticks of CPU time
	realBytes   = 128 << 20
	openUploads = 6
)

// fill adds models until the store stands for the given data, and returns once the node has loaded their index. The
// first one becomes the subject, so the subject is in the oldest segments of a large store.
func (s *site) fill(ctx context.Context, gb float64) (cost, error) {
	return s.measure(ctx, func() (err error) {
		if s.subject.spans == 0 {
			if s.subject, err = s.publishNew(ctx, measuredRegion, s.newImage(), spansOf(probeGB)); err != nil {
				return err
			}
		}
		publish := func(ctx context.Context, v version) error { return s.publish(ctx, measuredRegion, v) }
		if err := s.addFillers(ctx, min(gb, s.readableGB), fillerGB, publish); err != nil || gb <= s.readableGB {
			return err
		}
		if err := s.addFillers(ctx, gb, skeletonGB, s.publishSkeleton); err != nil {
			return err
		}
		url, err := s.subjectURL(ctx)
		if err != nil {
			return err
		}
		return s.awaitFirstFrame(ctx, url)
	})
}

func (s *site) addFillers(ctx context.Context, totalGB, eachGB float64, add func(context.Context, version) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(min(runtime.NumCPU(), 4))
	for left := spansOf(totalGB) - s.spans.Load(); left > 0 && ctx.Err() == nil; left -= spansOf(eachGB) {
		v, err := s.newVersion(ctx, "filler", min(left, spansOf(eachGB)))
		if err != nil {
			return errors.Join(g.Wait(), err)
		}
		g.Go(func() error { return add(ctx, v) })
	}
	return g.Wait()
}

// publishDisk publishes the subject of a run with one large disk.
func (s *site) publishDisk(ctx context.Context, gb float64) (cost, error) {
	return s.measure(ctx, func() (err error) {
		s.subject, err = s.publishNew(ctx, measuredRegion, s.newImage(), spansOf(gb))
		return err
	})
}

func (s *site) replicateModels(ctx context.Context) (cost, error) {
	var versions []version
	for range probes {
		v, err := s.publishNew(ctx, otherRegion, s.newImage(), spansOf(probeGB))
		if err != nil {
			return cost{}, err
		}
		versions = append(versions, v)
	}
	c, err := s.measure(ctx, func() error {
		for _, v := range versions {
			if err := s.replicate(ctx, v); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return c, err
	}
	_, err = s.pullAndCompare(ctx, versions[0])
	return c, err
}

func (s *site) publishRebuilds(ctx context.Context) (cost, error) {
	var rebuild version
	c, err := s.measure(ctx, func() (err error) {
		for range probes {
			if rebuild, err = s.newVersion(ctx, s.subject.image, s.subject.spans); err != nil {
				return err
			}
			rebuild.base = s.subject.seed
			if err := s.publish(ctx, measuredRegion, rebuild, s.subject.String()); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return c, err
	}
	_, err = s.pullAndCompare(ctx, rebuild)
	return c, err
}

func (s *site) replicateRealData(ctx context.Context) (cost, error) {
	v, err := s.publishRandom(ctx, otherRegion, s.newImage(), realBytes)
	if err != nil {
		return cost{}, err
	}
	return s.measure(ctx, func() error { return s.replicate(ctx, v) })
}

// holdUploads leaves small uploads open. A publish completes before each, so no two see the same list of segments.
func (s *site) holdUploads(ctx context.Context) (cost, error) {
	var ids []string
	c, err := s.measure(ctx, func() error {
		for range openUploads {
			if _, err := s.publishNew(ctx, measuredRegion, "small", 1); err != nil {
				return err
			}
			id, _, err := s.upload(ctx, measuredRegion, model{seed: s.seeds.Add(1), spans: 1})
			if err != nil {
				return err
			}
			ids = append(ids, id)
		}
		return nil
	})
	for _, id := range ids {
		err = errors.Join(err, s.clients[measuredRegion].AbandonUpload(ctx, id))
	}
	return c, err
}

func (s *site) pullSubject(ctx context.Context) (cost, error) {
	var command measure.Cost
	c, err := s.measure(ctx, func() (err error) {
		command, err = s.pullAndCompare(ctx, s.subject)
		return err
	})
	c.Wall = command.Wall // without the comparison
	c.ClientPeak = command.RSS
	return c, err
}

// pullAndCompare pulls a version from the measured node, compares the file with the model, and returns the cost of
// the command.
func (s *site) pullAndCompare(ctx context.Context, v version) (measure.Cost, error) {
	file := filepath.Join(s.dir, "pulled.raw")
	defer os.Remove(file)
	command, err := measure.Probe{}.Run(ctx, s.cluster.CLI(ctx, measuredRegion, "pull", v.String(), "-o", file, "--no-sync"))
	if err != nil {
		return command, err
	}
	disk, err := diskformat.OpenBlob(file)
	if err != nil {
		return command, err
	}
	defer disk.Close()
	return command, v.compare(disk)
}
