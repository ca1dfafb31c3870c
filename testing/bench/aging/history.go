package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"
)

// build is a published disk.
type build struct {
	number   int
	checksum uint32 // set only if the build is going to be read
}

func (b build) version() string { return fmt.Sprintf("1.0.%d", b.number) }

func (b build) name() string { return galleryName + "/" + imageName + "/" + b.version() }

func checksum(r io.Reader) (uint32, error) {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	_, err := io.CopyBuffer(sum, struct{ io.Reader }{r}, make([]byte, 1<<20))
	return sum.Sum32(), err
}

func fileChecksum(path string) (uint32, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return checksum(f)
}

// history is one series of builds, in a cluster with defragmentation and in one without.
type history struct {
	*builder
	with, without *site
	kept          []build // oldest first
}

// runHistory prints each stage when it ends. After an error, it returns the stages so far.
func runHistory(ctx context.Context, o options, m mode) (stages []stage, err error) {
	dir, err := os.MkdirTemp(o.work, "loggia-aging-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	h := &history{}
	if h.builder, err = newBuilder(ctx, o, m, dir); err != nil {
		return nil, err
	}
	if h.with, err = newSite(ctx, o, filepath.Join(dir, "with"), true, home, replica); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, h.with.close()) }()
	if h.without, err = newSite(ctx, o, filepath.Join(dir, "without"), false, home, replica); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, h.without.close()) }()

	for n := 1; n <= slices.Max(o.builds); n++ {
		if err := h.addBuild(ctx, n); err != nil {
			return stages, fmt.Errorf("build %d: %w", n, err)
		}
		if n%10 == 0 {
			fmt.Fprintf(os.Stderr, "%s: build %d\n", m, n)
		}
		if !slices.Contains(o.builds, n) {
			continue
		}
		s, err := h.measure(ctx)
		if err != nil {
			return stages, fmt.Errorf("measure build %d: %w", n, err)
		}
		stages = append(stages, s)
		if err := s.print(os.Stdout); err != nil {
			return stages, err
		}
	}
	return stages, nil
}

// addBuild publishes the next build, deletes the one that is no longer kept, and collects garbage.
func (h *history) addBuild(ctx context.Context, n int) (err error) {
	if err := h.next(ctx); err != nil {
		return err
	}
	b := build{number: n}
	reads := func(stage int) bool { return n == stage || n == max(1, stage-keptVersions+1) }
	if slices.ContainsFunc(h.builds, reads) {
		if b.checksum, err = fileChecksum(h.disk()); err != nil {
			return err
		}
	}
	h.kept = append(h.kept, b)
	expired := h.kept[:max(0, len(h.kept)-keptVersions)]
	h.kept = h.kept[len(expired):]

	var sites errgroup.Group
	for _, s := range []*site{h.with, h.without} {
		sites.Go(func() error {
			if err := s.publish(ctx, h.disk(), b); err != nil {
				return err
			}
			return s.deleteAndCollect(ctx, expired)
		})
	}
	return sites.Wait()
}

// measure reads from one site at a time, because the others would slow down a timed download.
func (h *history) measure(ctx context.Context) (s stage, err error) {
	oldest, newest := h.kept[0], h.kept[len(h.kept)-1]
	s = stage{Mode: h.mode, Builds: newest.number}
	if s.With, err = h.with.measure(ctx, oldest, newest); err != nil {
		return s, err
	}
	if s.Without, err = h.without.measure(ctx, oldest, newest); err != nil {
		return s, err
	}
	s.Fresh, err = h.measureFresh(ctx, newest)
	return s, err
}

// measureFresh reads the current disk from a new cluster.
func (h *history) measureFresh(ctx context.Context, b build) (_ reads, err error) {
	s, err := newSite(ctx, h.options, filepath.Join(h.dir, "fresh"), false, home)
	if err != nil {
		return reads{}, err
	}
	defer func() { err = errors.Join(err, s.close(), os.RemoveAll(s.dir)) }()
	if err := s.publish(ctx, h.disk(), b); err != nil {
		return reads{}, err
	}
	return s.readNewest(ctx, home, b)
}
