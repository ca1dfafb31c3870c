package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/client"
	"loggia/internal/backoff"
)

const (
	exitDamaged  = 9 // of loggia verify
	tinyBytes    = 64 << 10
	publishPause = 100 * time.Millisecond
)

func (s *site) scrub(ctx context.Context) (cost, error) {
	return s.measure(ctx, func() error { return s.run(ctx, "verify", "--region", measuredRegion) })
}

// repair removes one pack of a replica, and measures the quick scrub that finds the loss and repairs it.
func (s *site) repair(ctx context.Context) (cost, error) {
	v, err := s.publishNew(ctx, otherRegion, s.newImage(), spansOf(probeGB))
	if err != nil {
		return cost{}, err
	}
	if err := s.replicate(ctx, v); err != nil {
		return cost{}, err
	}
	packs, err := s.dataPacks()
	if err != nil || len(packs) == 0 {
		return cost{}, errors.Join(errors.New("found no pack to remove"), err)
	}

	c, err := s.measure(ctx, func() error {
		if err := os.Remove(packs[len(packs)-1]); err != nil {
			return err
		}
		err := s.run(ctx, "verify", "--region", measuredRegion, "--quick", "--repair")
		if err == nil {
			return errors.New("the scrub did not report the lost pack")
		}
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == exitDamaged {
			return nil
		}
		return err
	})
	if err != nil {
		return c, err
	}
	// A pull alone proves no repair, because the node could read from the other region.
	if err := s.run(ctx, "verify", "--region", measuredRegion, "--quick"); err != nil {
		return c, fmt.Errorf("after the repair: %w", err)
	}
	_, err = s.pullAndCompare(ctx, v)
	return c, err
}

func (s *site) collect(ctx context.Context) (cost, error) {
	if err := s.makeGarbage(ctx); err != nil {
		return cost{}, err
	}
	return s.measure(ctx, func() error { return s.collectGarbage(ctx) })
}

// collectBesidePublishes publishes tiny disks for as long as a garbage collection runs. The cost includes them.
func (s *site) collectBesidePublishes(ctx context.Context) (cost, error) {
	if err := s.makeGarbage(ctx); err != nil {
		return cost{}, err
	}
	image := s.newImage()
	return s.measure(ctx, func() error {
		var ended atomic.Bool
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error {
			defer ended.Store(true)
			return s.collectGarbage(ctx)
		})
		g.Go(func() error {
			for !ended.Load() {
				if _, err := s.publishRandom(ctx, measuredRegion, image, tinyBytes); err != nil {
					return fmt.Errorf("publish during garbage collection: %w", err)
				}
				if err := backoff.Sleep(ctx, publishPause); err != nil {
					return err
				}
			}
			return nil
		})
		return g.Wait()
	})
}

// makeGarbage publishes a model and deletes it.
func (s *site) makeGarbage(ctx context.Context) error {
	v, err := s.publishNew(ctx, measuredRegion, s.newImage(), spansOf(probeGB))
	if err != nil {
		return err
	}
	s.spans.Add(-v.spans)
	return s.clients[measuredRegion].DeleteVersion(ctx, galleryName, v.image, v.name, client.Precondition{})
}

// collectGarbage runs a garbage collection, which must find the packs of makeGarbage.
func (s *site) collectGarbage(ctx context.Context) error {
	if err := s.run(ctx, "operator", "gc", "--region", measuredRegion); err != nil {
		return err
	}
	runs, err := s.clients[measuredRegion].Collections(ctx, measuredRegion, "")
	if err != nil {
		return err
	}
	var found int64
	for _, run := range runs.Value {
		found += run.GarbageObjects
	}
	if want := spansOf(probeGB) * spanFrames / packFrames; found < want {
		return fmt.Errorf("garbage collection found %d objects, but a version with %d packs was deleted", found, want)
	}
	return nil
}
