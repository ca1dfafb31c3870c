// Command bench measures publish, replicate and pull of real images beside the last release, zstd and a plain copy.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

func main() {
	loggia := flag.String("loggia", "bin/loggia", "the binary")
	baseline := flag.String("baseline", "", "the binary of the last release; empty: speed is not judged")
	images := flag.String("images", "", "directory with v1.raw, v2.raw, v2b.raw and sparse.raw")
	store := flag.String("store", "", "versitygw or minio; default: the filesystem store")
	reps := flag.Int("reps", 3, "repetitions; medians are shown")
	clusterlab.Main("bench", func(ctx context.Context) error {
		flag.Parse()
		b := &bench{ctx: ctx, images: *images, store: *store, results: map[string][]result{}}
		return b.run(*loggia, *baseline, *reps)
	})
}

func (b *bench) run(loggia, baseline string, reps int) (err error) {
	if reps < 1 {
		return errors.New("-reps must be at least 1")
	}
	if b.loggia, err = filepath.Abs(loggia); err != nil {
		return err
	}
	for _, name := range []string{"v1.raw", "v2.raw", "v2b.raw", "sparse.raw"} {
		if _, err := os.Stat(filepath.Join(b.images, name)); err != nil {
			return fmt.Errorf("image: %w (make bench builds it)", err)
		}
	}
	var speed measure.Verdicts
	old := &bench{ctx: b.ctx, images: b.images, store: b.store, results: map[string][]result{}, isRelease: true}
	if old.loggia, err = speed.UseBaseline(baseline); err != nil {
		return err
	}
	builds := []*bench{b}
	if old.loggia != "" {
		builds = append(builds, old)
	}
	for i := range reps {
		for _, one := range measure.InTurn(i, builds...) {
			if one.dir, err = os.MkdirTemp("", "loggia-bench-"); err != nil {
				return err
			}
			fmt.Printf("repetition %d of %d: %s\n", i+1, reps, one.loggia)
			if err := errors.Join(one.repetition(), os.RemoveAll(one.dir)); err != nil {
				return fmt.Errorf("%s: %w", one.loggia, err)
			}
		}
	}
	b.compare(old, &speed)
	return errors.Join(b.table(), b.verdicts(), speed.Print(os.Stdout), speed.Err())
}
