// Package warmup gives each job of a benchmark the same state of free memory.
package warmup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"

	"golang.org/x/sys/unix"
)

// warmVariable makes a program that imports this package touch that many bytes of memory and exit.
const warmVariable = "BENCH_WARM_BYTES"

func init() {
	bytes := os.Getenv(warmVariable)
	if bytes == "" {
		return
	}
	if err := touchMemory(bytes); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Memory touches the free memory that a job with that many bytes of data will use. A VM returns memory to its host
// after a few idle seconds and must fault it in again: 8 GiB took 11 s, but 0.6 s when repeated at once. Without this, a
// job's time depends on how much the previous one has just freed.
func Memory(ctx context.Context, data int64) error {
	// The data is written twice if a store joins multipart uploads, or if two regions hold it.
	if out, err := warmCommand(ctx, 1<<30+2*data).CombinedOutput(); err != nil {
		return fmt.Errorf("use free memory: %w: %s", err, out)
	}
	return nil
}

// warmCommand is a separate process, because children inherit the peak RSS of the process that forks them.
func warmCommand(ctx context.Context, bytes int64) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Env = append(os.Environ(), fmt.Sprint(warmVariable, "=", bytes))
	return cmd
}

// touchMemory touches the given amount of memory, or most of the free memory if that is less.
func touchMemory(bytes string) error {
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
