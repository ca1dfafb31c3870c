package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"loggia/testing/bench/measure"
)

// job is measured once with each binary.
type job func(ctx context.Context, s sites) (result, error)

// pairs holds the results of a job by program, in the order of repetitions.
type pairs map[string][]result

// compare runs a job with the release, if there is one, and with the current binary in alternating order. If mbit is 0,
// the link has no limit or latency, and deltas are forced on.
func (b *bench) compare(ctx context.Context, dir, name string, mbit, repetitions int, run job) (pairs, error) {
	results := pairs{}
	link, config := fmt.Sprintf("at %d Mbit/s", mbit), ""
	if mbit == 0 {
		link, config = "on loopback", "deltas: {mode: always}\n"
	}
	return results, b.alternate(repetitions, func(program, binary string) error {
		return withSites(ctx, dir, binary, mbit, config, func(s sites) error {
			r, err := run(ctx, s)
			if err == nil {
				b.keepIn(results, program, name+" "+link, r)
			}
			return err
		})
	})
}

// alternate calls run for the release, if there is one, and for the current binary, in alternating order.
func (b *bench) alternate(repetitions int, run func(program, binary string) error) error {
	programs := []struct{ name, binary string }{{current, b.loggia}, {released, b.baseline}}
	if b.baseline == "" {
		programs = programs[:1]
	}
	for range repetitions {
		slices.Reverse(programs)
		for _, p := range programs {
			if err := run(p.name, p.binary); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}
	}
	return nil
}

func (b *bench) keepIn(results pairs, program, job string, r result) {
	r.Job, r.Program = job, program
	results[program] = append(results[program], r)
	b.keep(r)
}

func (b *bench) judgeBytes(name string, p pairs) {
	mb := func(r result) float64 { return float64(r.Bytes) / 1e6 }
	b.OfRelease(name, measure.Values(p[current], mb), measure.Values(p[released], mb), measure.SameBytes, measure.Megabytes)
}

func (b *bench) judgeTime(name string, p pairs) {
	seconds := func(r result) float64 { return r.Cost.Wall.Seconds() }
	b.OfRelease(name, measure.Values(p[current], seconds), measure.Values(p[released], seconds), measure.Steady, measure.Seconds)
}

// replication sends an image to a region that has v1, and then verifies that region's store.
func (b *bench) replication(image string) job { return replicationOf(b.image("v1"), b.image(image)) }

func replicationOf(before, after string) job {
	return func(ctx context.Context, s sites) (result, error) {
		if err := s.prepare(ctx, before, after); err != nil {
			return result{}, err
		}
		r, err := s.replicate(ctx, newVersion, source, target)
		if err == nil {
			_, err = s.Run(ctx, io.Discard, target, "verify", "--region", target)
		}
		return r, err
	}
}

// seededPull pulls an image over the link, with v1 as the seed.
func (b *bench) seededPull(image string) job {
	return func(ctx context.Context, s sites) (result, error) {
		if err := s.publish(ctx, source, b.image("v1"), oldVersion); err != nil {
			return result{}, err
		}
		if err := s.publish(ctx, source, b.image(image), newVersion); err != nil {
			return result{}, err
		}
		return s.pull(ctx, target, source, newVersion, b.image(image), "--seed", b.image("v1"))
	}
}

// gain measures the current binary on the slow link, in the default mode and without deltas.
func (b *bench) gain(ctx context.Context, dir string) error {
	for _, image := range []string{"v2", "v2b"} {
		for _, mode := range []string{"auto", "never"} {
			err := withSites(ctx, dir, b.loggia, slowMbit, "deltas: {mode: "+mode+"}\n", func(s sites) error {
				r, err := b.replication(image)(ctx, s)
				if err == nil {
					r.Job, r.Program = fmt.Sprintf("replicate %s at %d Mbit/s, deltas %s", image, slowMbit, mode), current
					b.keep(r)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) rebuild(ctx context.Context, dir string) error {
	results, err := b.compare(ctx, dir, "replicate the rebuild", slowMbit, 1, b.replication("v2"))
	if err == nil {
		b.judgeBytes("rebuild: bytes", results)
		b.judgeTime("rebuild: time at 20 Mbit/s", results)
	}
	return err
}

func (b *bench) upgrade(ctx context.Context, dir string) error {
	results, err := b.compare(ctx, dir, "replicate the upgrade", slowMbit, 1, b.replication("v2b"))
	if err == nil {
		b.judgeBytes("in-place upgrade: bytes", results)
	}
	return err
}

func (b *bench) fast(ctx context.Context, dir string) error {
	results, err := b.compare(ctx, dir, "replicate the rebuild", fastMbit, b.repetitions, b.replication("v2"))
	if err == nil {
		b.judgeTime("rebuild: time at 1 Gbit/s", results)
	}
	return err
}

func (b *bench) loopback(ctx context.Context, dir string) error {
	results, err := b.compare(ctx, dir, "replicate the rebuild", 0, b.repetitions, b.replication("v2"))
	if err == nil {
		b.judgeTime("rebuild with deltas on loopback: time", results)
		b.judgeBytes("rebuild with deltas on loopback: bytes", results)
	}
	return err
}

func (b *bench) pullUpgrade(ctx context.Context, dir string) error {
	results, err := b.compare(ctx, dir, "pull the upgrade", slowMbit, 1, b.seededPull("v2b"))
	if err == nil {
		b.judgeBytes("pull of the in-place upgrade: bytes", results)
	}
	return err
}

func (b *bench) pullRebuild(ctx context.Context, dir string) error {
	results, err := b.compare(ctx, dir, "pull the rebuild", slowMbit, 1, b.seededPull("v2"))
	if err == nil {
		b.judgeBytes("pull of the rebuild: bytes", results)
	}
	return err
}
