package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"loggia/testing/harness/disks"
)

// rebuiltPair writes a disk of random data, and the same disk with every chunk changed a little.
func rebuiltPair(dir string, size int64, extents []disks.Extent, seed uint64) (before, after string, err error) {
	before, after = filepath.Join(dir, "before.raw"), filepath.Join(dir, "after.raw")
	return before, after, errors.Join(disks.Spread(before, size, extents, seed), disks.Spread(after, size, extents, seed), disks.RebuildFile(after))
}

// tebibyte has data in each span of 64 MiB, which makes the largest tree.
func (b *bench) tebibyte(ctx context.Context, dir string) error {
	return b.largeDisk(ctx, dir, "1 TiB", 1<<30, 1<<14)
}

// denseTebibyte has enough data in a few places to make the largest index.
func (b *bench) denseTebibyte(ctx context.Context, dir string) error {
	return b.largeDisk(ctx, dir, "1 TiB, dense", 4<<30, 4)
}

// largeDisk forces deltas for a disk of 1 TiB, all of whose data has changed.
func (b *bench) largeDisk(ctx context.Context, dir, name string, data int64, extents int) error {
	const size = 1 << 40
	before, after, err := rebuiltPair(dir, size, disks.Evenly(size, data, extents), 1)
	if err != nil {
		return err
	}
	return withSites(ctx, dir, b.loggia, 0, "deltas: {mode: always}\n", func(s sites) error {
		keep := func(job string, r result) {
			r.Job, r.Program = job, current
			b.keep(r)
			b.AtMost(job+": bytes relative to its data", float64(r.Bytes)/float64(data), 0.1, "")
		}
		if err := s.prepare(ctx, before, after); err != nil {
			return err
		}
		r, err := s.replicate(ctx, newVersion, source, target)
		if err != nil {
			return err
		}
		keep("replicate "+name, r)
		if r, err = s.pull(ctx, source, target, newVersion, after, "--seed", before, "--deltas", "always"); err == nil {
			keep("pull "+name, r)
		}
		return err
	})
}

// mixed upgrades one of two regions. Over the slow link, every transfer between the two releases must still be correct.
func (b *bench) mixed(ctx context.Context, dir string) error {
	if b.baseline == "" {
		b.Skip("mixed releases", "the row needs -baseline")
		return nil
	}
	const size = 8 << 20
	before, after, err := rebuiltPair(dir, size, []disks.Extent{{Length: size}}, 1)
	if err != nil {
		return err
	}
	binary := filepath.Join(dir, "loggia") // of commands, and of nodes when they start
	if err := os.Symlink(b.baseline, binary); err != nil {
		return err
	}
	install := func(program string) error { return errors.Join(os.Remove(binary), os.Symlink(program, binary)) }
	return withSites(ctx, dir, binary, slowMbit, "", func(s sites) error {
		keep := func(job string) func(result, error) error {
			return func(r result, err error) error {
				if err == nil {
					r.Job, r.Program = job, "mixed"
					b.keep(r)
				}
				return err
			}
		}
		const third = "delta/disk/3.0.0"
		for _, step := range []func() error{
			func() error { return s.prepare(ctx, before, after) },
			func() error { return errors.Join(s.Node(target).Stop(), install(b.loggia), s.Start(ctx, target)) },
			func() error { return s.WaitReady(ctx, target) },
			func() error {
				return keep("replicate to the newer node")(s.replicate(ctx, newVersion, source, target))
			},
			func() error {
				return keep("pull from the older node")(s.pull(ctx, target, source, newVersion, after, "--seed", before, "--deltas", "always"))
			},
			func() error { return install(b.baseline) },
			func() error {
				return keep("pull with the older client")(s.pull(ctx, source, target, newVersion, after, "--seed", before))
			},
			func() error { return disks.RebuildFile(after) },
			func() error { return s.publish(ctx, target, after, third) },
			func() error { return keep("replicate to the older node")(s.replicate(ctx, third, target, source)) },
			func() error { _, err := s.pull(ctx, source, source, third, after); return err },
		} {
			if err := step(); err != nil {
				return err
			}
		}
		return nil
	})
}
