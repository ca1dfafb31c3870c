package main

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"loggia/testing/bench/measure"
	"loggia/testing/bench/warmup"
)

// settle gives every tool the same starting conditions: the images are cached, free memory was recently touched, and
// dirty pages are flushed. whole means that the tool also copies holes.
func settle(ctx context.Context, whole bool, images ...string) error {
	var need int64
	for _, name := range images {
		size, err := read(name, whole)
		if err != nil {
			return err
		}
		need += size
	}
	if err := warmup.Memory(ctx, need); err != nil {
		return err
	}
	unix.Sync() // must be last: a gap of some seconds after it made writes stall during a transfer
	return nil
}

// read reads an image once and returns the number of bytes that a tool must transfer.
func read(name string, whole bool) (size int64, err error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	size, err = io.Copy(io.Discard, f)
	if !whole && err == nil {
		size, err = measure.Allocated(name)
	}
	return size, errors.Join(err, f.Close())
}
