package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
)

// compressDebian writes the file that s5cmd moves, so that it sends about as many bytes as Loggia does.
func (b *bench) compressDebian(ctx context.Context) (err error) {
	if b.debian == "" {
		return errors.New("the link debian needs -image; scripts/images.sh builds it as v1.raw")
	}
	if b.debian, err = filepath.Abs(b.debian); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "zstd", "-q", "-f", "-T0", b.debian, "-o", b.compressed).CombinedOutput(); err != nil {
		return fmt.Errorf("zstd: %w: %s", err, out)
	}
	return nil
}

// occupyCores runs a loop of the lowest priority on each core, until stop is called or this process has ended.
func occupyCores(ctx context.Context) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	var loops sync.WaitGroup
	stop = func() {
		cancel()
		loops.Wait()
	}
	for range runtime.NumCPU() {
		loop := exec.CommandContext(ctx, "nice", "-n", "19", "sh", "-c", `while kill -0 "$PPID"; do :; done`)
		if err := loop.Start(); err != nil {
			stop()
			return nil, err
		}
		loops.Go(func() { _ = loop.Wait() }) // it ends by being killed
	}
	return stop, nil
}
