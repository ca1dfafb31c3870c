package main

import (
	"fmt"
	"io"
	"slices"

	"loggia/internal/hostfs"
	"loggia/testing/bench/measure"
)

// What a stage needs with all rows. The space includes a margin for temporary files.
const (
	fixedGB         = 1
	modelGBPerTB    = 9
	skeletonGBPerTB = 4.2
	cacheGBPerTB    = 2 // for a new node's own copies of the skeletons' segments
	pullGBPerTB     = 7 // the file, and the temporary files of loggia pull

	fixedMinutes         = 1
	modelMinutesPerTB    = 20
	skeletonMinutesPerTB = 4
)

// needs estimates the disk space and the CPU time of a stage. A store's time includes filling it from empty.
func (st *stage) needs(rows []row) (gb, minutes float64) {
	modelTB, skeletonTB := (st.GB-st.Skeletons)/1000, st.Skeletons/1000
	gb = fixedGB + modelGBPerTB*modelTB + skeletonGBPerTB*skeletonTB
	if st.Disk && slices.Contains(rowNames(rows), rowPull) {
		gb += pullGBPerTB * modelTB
	}
	if slices.Contains(rowNames(rows), rowNewNode) {
		gb += cacheGBPerTB * skeletonTB
	}
	return gb, fixedMinutes + modelMinutesPerTB*modelTB + skeletonMinutesPerTB*skeletonTB
}

// checkNeeds prints what each stage needs, and returns an error if one does not fit. A site is removed before the next
// one starts, so the needs do not add up.
func checkNeeds(out io.Writer, o options) error {
	space, err := hostfs.SpaceOf(o.work)
	if err != nil {
		return fmt.Errorf("-work %s: %w", o.work, err)
	}
	free := float64(space.Free) / 1e9
	var tooLarge error
	table := measure.Table{Head: []string{"estimate", "GB of disk", "CPU-minutes"}}
	for _, st := range slices.Concat(o.stages()...) {
		gb, minutes := st.needs(o.rows)
		table.Row(st, fmt.Sprintf("%.0f", gb), fmt.Sprintf("%.0f", minutes))
		if gb > free && tooLarge == nil {
			tooLarge = fmt.Errorf("%v needs %.0f GB, but %s has %.0f GB free; choose another -work, or smaller -sizes and -disks",
				st, gb, o.work, free)
		}
	}
	if err := table.Print(out); err != nil {
		return err
	}
	return tooLarge
}
