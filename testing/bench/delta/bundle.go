package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"loggia/testing/harness/disks"
)

// bundleRow compares a bundle of a Debian image with a replication that uses deltas from the first byte.
func bundleRow(name, image string) func(*bench, context.Context, string) error {
	return func(b *bench, ctx context.Context, dir string) error {
		return withSites(ctx, dir, b.loggia, 0, "deltas: {mode: always}\n", func(s sites) error {
			if err := s.prepare(ctx, b.image("v1"), b.image(image)); err != nil {
				return err
			}
			replicated, err := s.replicate(ctx, newVersion, source, target)
			if err != nil {
				return err
			}
			replicated.Job, replicated.Program = "replicate "+name+" with forced deltas", current
			b.keep(replicated)
			size, err := b.carry(ctx, s, name, b.image("v1"), b.image(image))
			if err == nil {
				b.AtMost("bundle of "+name+": bytes relative to its replication", float64(size)/float64(replicated.Bytes), 1.05, "")
			}
			return err
		})
	}
}

// tebibyteBundle measures the memory of the commands with a disk of 1 TiB, like tebibyte.
func (b *bench) tebibyteBundle(ctx context.Context, dir string) error {
	const size, data, span = 1 << 40, 1 << 30, 64 << 20
	before, after, err := rebuiltPair(dir, size, disks.Evenly(size, data, size/span), 1)
	if err != nil {
		return err
	}
	return withSites(ctx, dir, b.loggia, 0, "", func(s sites) error {
		if err := errors.Join(s.publish(ctx, source, before, oldVersion), s.publish(ctx, source, after, newVersion)); err != nil {
			return err
		}
		_, err := b.carry(ctx, s, "1 TiB", before, after)
		return err
	})
}

// carry measures the creation, extraction and import of a bundle of the new version, and returns its size.
func (b *bench) carry(ctx context.Context, s sites, name, oldFile, newFile string) (size int64, err error) {
	file, out := filepath.Join(s.dir, "bundle"), filepath.Join(s.dir, "extracted.raw")
	for _, args := range [][]string{
		{"bundle", "create", newVersion, "--base", oldVersion, "-o", file},
		{"bundle", "extract", file, "--seed", oldFile, "-o", out},
		{"bundle", "import", file, "imported/disk/2.0.0"},
	} {
		cost, err := s.probe().Run(ctx, s.CLI(ctx, source, args...))
		if err != nil {
			return 0, err
		}
		info, err := os.Stat(file)
		if err != nil {
			return 0, err
		}
		size = info.Size()
		b.keep(result{Job: fmt.Sprintf("%s a bundle of %s", args[1], name), Program: current, Bytes: size, Cost: cost})
	}
	return size, disks.Equal(newFile, out)
}
