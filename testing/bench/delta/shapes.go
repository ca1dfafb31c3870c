package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"

	"loggia/testing/bench/measure"
)

// shapes are the pairs of scripts/shapes.sh. ofZstd, if not 0, limits the bytes relative to zstd.
var shapes = []struct {
	name   string
	ofZstd float64
}{
	{"ext4-trimmed", 1.1}, {"ext4", 1.1}, {"xfs", 1.1}, {"ntfs", 1.25}, {"slots", 1.25}, {"btrfs", 1.25}, {"wim", 1.5},
	{"erofs", 0}, {"squashfs", 0},
}

func (b *bench) shape(name string) (before, after string) {
	path := filepath.Join(b.images, "shapes", name)
	return path + ".old", path + ".new"
}

// shapes replicates the same update on each kind of disk with forced deltas, beside rsync and zstd.
func (b *bench) shapes(ctx context.Context, dir string) error {
	for _, shape := range shapes {
		before, after := b.shape(shape.name)
		results, err := b.compare(ctx, dir, shape.name, 0, 1, replicationOf(before, after))
		if err != nil {
			return fmt.Errorf("%s: %w", shape.name, err)
		}
		byRsync, rsyncErr := rsync(ctx, dir, before, after)
		byZstd, zstdErr := zstdPatch(ctx, dir, before, after)
		if err := errors.Join(rsyncErr, zstdErr); err != nil {
			return err
		}
		byRsync.Job, byZstd.Job = shape.name, shape.name
		b.keep(byRsync)
		b.keep(byZstd)

		sent := float64(results[current][0].Bytes)
		b.judgeBytes(shape.name+": bytes", results)
		b.AtMost(shape.name+": bytes relative to rsync", sent/float64(byRsync.Bytes), 1, "")
		if shape.ofZstd > 0 {
			b.AtMost(shape.name+": bytes relative to zstd", sent/float64(byZstd.Bytes), shape.ofZstd, "")
		}
	}
	return nil
}

var rsyncTotals = regexp.MustCompile(`Total bytes (?:sent|received): (\d+)`)

// rsync updates a copy of the old disk, and counts the bytes of both directions.
func rsync(ctx context.Context, dir, before, after string) (r result, err error) {
	copied := filepath.Join(dir, "copy")
	if err := exec.CommandContext(ctx, "cp", before, copied).Run(); err != nil {
		return r, err
	}
	var stats bytes.Buffer
	cmd := exec.Command("rsync", "-z", "--ignore-times", "--no-whole-file", "--stats", "--no-human-readable", after, copied)
	cmd.Stdout = &stats
	r.Program = "rsync -z"
	r.Cost, err = measure.Probe{}.Run(ctx, cmd)
	for _, total := range rsyncTotals.FindAllStringSubmatch(stats.String(), -1) {
		n, _ := strconv.ParseInt(total[1], 10, 64)
		r.Bytes += n
	}
	return r, errors.Join(err, os.Remove(copied))
}

// uploads measures what the way of building an image adds to the upload of the update.
func (b *bench) uploads(ctx context.Context, dir string) error {
	for _, name := range []string{"ext4-trimmed", "archive", "gzipped", "rsyncable", "luks"} {
		before, after := b.shape(name)
		err := withSites(ctx, dir, b.loggia, 0, "", func(s sites) error {
			if _, err := s.Run(ctx, io.Discard, source, "publish", before, oldVersion, "--as-is"); err != nil {
				return err
			}
			cost, err := s.probe().Run(ctx, s.CLI(ctx, target, "publish", after, newVersion, "--as-is", "--address", s.Address(source)))
			if err == nil {
				b.keep(result{Job: "upload " + name, Program: current, Bytes: cost.WireBytes(), Cost: cost})
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// untrimmed checks that the search of the base does not slow down mode auto.
func (b *bench) untrimmed(ctx context.Context, dir string) error {
	for _, mbit := range []int{slowMbit, fastMbit} {
		results, err := b.compare(ctx, dir, "replicate the untrimmed update", mbit, b.repetitions, replicationOf(b.shape("ext4")))
		if err != nil {
			return err
		}
		b.judgeTime(results[current][0].Job+": time", results)
	}
	return nil
}
