package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"loggia/testing/bench/measure"
)

// maxGrowth is the goal for the CPU time of a disk of 10 times the size.
const maxGrowth = 15

// growthJob reads or writes a format, for a disk and for the one whose name ends in 10. Its script gets the file as $FILE,
// and the version with the same content as $VERSION.
type growthJob struct {
	name, disk string
	input      string // the format; empty if the job writes the file
	script     string
}

// growthResult holds the command's lowest CPU seconds for both sizes.
type growthResult struct {
	Job        string  `json:"job"`
	FileSystem string  `json:"fileSystem"`
	Small      float64 `json:"small"`
	Large      float64 `json:"large"`
}

// growthJobs read with verify, which decodes, chunks and hashes like a publish, but gains nothing from repeated data.
func growthJobs() (all []growthJob) {
	read := func(disk string, formats ...string) {
		for _, format := range formats {
			all = append(all, growthJob{"read " + format + ", " + disk, disk, format, `loggia verify "$FILE" "$VERSION"`})
		}
	}
	read("data", "raw")
	read("data", slices.Sorted(maps.Keys(conversions))...)
	read("data", slices.Sorted(maps.Keys(compressors))...)
	read("empty", "raw", "qcow2", "vdi", "vhd", "vhdx", "vmdk")
	for _, disk := range []string{"data", "empty"} {
		for _, format := range []string{"raw", "qcow2", "qcow2 --compress", "vhd", "vhd-dynamic", "vhdx", "vmdk"} {
			all = append(all, growthJob{"write " + format + ", " + disk, disk, "", `loggia pull "$VERSION" -o "$FILE" --format ` + format})
		}
	}
	return all
}

func (b *bench) runGrowth(ctx context.Context) error {
	s, err := b.startSite(ctx, b.loggia, false, "")
	if err != nil {
		return err
	}
	defer s.close()
	for _, disk := range []string{"data", "data10", "empty", "empty10"} {
		raw, err := b.inputs.path(ctx, disk+".raw")
		if err != nil {
			return err
		}
		if err := execute(ctx, s.script(`loggia publish "$RAW" g/`+disk+"/1.0.0", "RAW="+raw)); err != nil {
			return err
		}
	}

	table := measure.Table{Head: []string{"job", "on", "CPU-s", "at 10 times the size", "ratio"}}
	for _, j := range growthJobs() {
		if !b.selected.MatchString(j.name) {
			continue
		}
		var worst float64
		for _, on := range []struct{ name, dir string }{{"disk", b.disk}, {"tmpfs", b.work}} {
			small, smallErr := b.leastCPU(ctx, s, j, j.disk, on.dir)
			large, largeErr := b.leastCPU(ctx, s, j, j.disk+"10", on.dir)
			if err := errors.Join(smallErr, largeErr); err != nil {
				return fmt.Errorf("%s, on %s: %w", j.name, on.name, err)
			}
			fmt.Fprintf(os.Stderr, "%s, on %s: %.2f and %.2f CPU-s\n", j.name, on.name, small, large)
			b.growth = append(b.growth, growthResult{j.name, on.name, small, large})
			table.Row(j.name, on.name, fmt.Sprintf("%.2f", small), fmt.Sprintf("%.2f", large), fmt.Sprintf("%.1f", large/small))
			worst = max(worst, large/small)
		}
		b.verdicts.Goal(j.name+": growth of CPU time", worst, maxGrowth, "")
	}
	return errors.Join(table.Print(os.Stdout), b.save("growth.json", b.growth))
}

// leastCPU repeats a job with its files, including scratch files, below a directory.
func (b *bench) leastCPU(ctx context.Context, s *site, j growthJob, disk, parent string) (float64, error) {
	dir, err := os.MkdirTemp(parent, "loggia-growth-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	out := filepath.Join(dir, "out")
	file := out
	if j.input != "" {
		if file, err = b.inputs.stage(ctx, disk+"."+j.input, dir); err != nil {
			return 0, err
		}
	}
	least := math.Inf(1)
	for range b.reps {
		cost, err := measure.Probe{}.Run(ctx, s.script(j.script, "FILE="+file, "VERSION=g/"+disk+"/1.0.0", "TMPDIR="+dir))
		if err = errors.Join(err, os.RemoveAll(out)); err != nil {
			return 0, err
		}
		least = min(least, cost.CPU.Seconds())
	}
	return least, nil
}
