package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"loggia/internal/budget"
)

// coresDiskGiB is the size of the disk in the row cores.
const coresDiskGiB = 4

// runCores runs the jobs of one disk with GOMAXPROCS=64, which selects the code for a large machine. It does that with
// the default budget of such a machine, and with that of a small container.
func (b *bench) runCores(ctx context.Context) error {
	b.Cores = map[string][]result{}
	for _, limit := range []int64{1 << 30, maxMemory} {
		name := fmt.Sprintf("64 cores in %d MiB", limit>>20)
		fmt.Printf("peak memory (VmHWM, reset before each job) with %s\n", name)

		// The nodes and the commands inherit the variables.
		others := b.Results
		b.Results = nil
		err := errors.Join(os.Setenv("GOMAXPROCS", "64"), os.Setenv(budget.MemoryVariable, fmt.Sprint(limit)))
		if err == nil {
			err = b.disk(ctx, coresDiskGiB)
		}
		b.Cores[name] = b.Results
		b.Results = others
		if err := errors.Join(err, os.Unsetenv("GOMAXPROCS"), os.Unsetenv(budget.MemoryVariable)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}

		for _, p := range processes {
			var peak int64
			for _, r := range b.Cores[name] {
				peak = max(peak, p.of(r.Cost))
			}
			b.AtMost(name+": peak memory of "+p.name, float64(peak)/(1<<20), float64(limit>>20), "MiB")
		}
	}
	return nil
}
