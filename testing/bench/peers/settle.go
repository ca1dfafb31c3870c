package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"

	"golang.org/x/sys/unix"

	"loggia/testing/bench/measure"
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
	// The data is written twice if a store joins multipart uploads, or if two regions hold it.
	out, err := exec.CommandContext(ctx, os.Getenv("PEERS"), warmArg, strconv.FormatInt(1<<30+2*need, 10)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("use free memory: %w: %s", err, out)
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

// warmArg is the first argument that makes this program run warm. That needs a separate process, because children
// inherit the peak RSS of the process that forks them.
const warmArg = "warm"

// warm touches the given amount of memory, or all free memory if that is less. A VM returns memory to its host after a
// few idle seconds and must fault it in again: 8 GiB took 11 s, but 0.6 s when repeated at once. Without this, the
// first tool was faster because it reused the memory that the previous site had just freed.
func warm(bytes string) error {
	n, err := strconv.Atoi(bytes)
	if err != nil {
		return err
	}
	var now unix.Sysinfo_t
	if err := unix.Sysinfo(&now); err != nil {
		return err
	}
	n = min(n, int(now.Freeram*uint64(now.Unit)/8*7))
	free, err := unix.Mmap(-1, 0, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return err
	}
	err = unix.Madvise(free, unix.MADV_HUGEPAGE)
	for i := 0; i < n; i += os.Getpagesize() {
		free[i] = 1
	}
	return errors.Join(err, unix.Munmap(free))
}
