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

// settle makes the machine the same for every tool: the images are in memory, free memory was in use a moment ago, and the disk has written what waits. whole says
// that the tool copies holes, too.
func settle(ctx context.Context, whole bool, images ...string) error {
	var need int64
	for _, name := range images {
		size, err := read(name, whole)
		if err != nil {
			return err
		}
		need += size
	}
	// What is written is twice in files where a store joins parts, or where two regions have it.
	out, err := exec.CommandContext(ctx, os.Getenv("PEERS"), warmArg, strconv.FormatInt(1<<30+2*need, 10)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("use free memory: %w: %s", err, out)
	}
	unix.Sync() // last: with some seconds between, writes stalled in the middle of a copy
	return nil
}

// read reads an image once and returns how much of it a tool has to move.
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

// warmArg is the first argument of this program where it is to use memory, as a process of its own: the peak of one that forks is that of its children, too.
const warmArg = "warm"

// warm writes to so many bytes of free memory, and to no more than there is. A virtual machine gives back to its host what is free for some seconds, and has to get it
// again page by page: 8 GiB took 11 s, and 0.6 at once after that. Without this a tool was faster when it came first, and
// found what the last site had left.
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
