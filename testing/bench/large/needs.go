package main

import (
	"fmt"
	"io"
	"slices"

	"loggia/internal/hostfs"
	"loggia/testing/bench/measure"
)

// What a stage needs with all rows, extrapolated from a store of 50 GB and a disk of 100 GB. Those took 9 and 7.5 GB
// per TB, and the rest is a margin for temporary files.
const (
	fixedGB      = 2
	modelGBPerTB = 11
	pullGBPerTB  = 1000 * spanData / float64(spanBytes)

	fixedMinutes = 2
	minutesPerTB = 25
)

// needs estimates the disk space and the time of a stage. A store's time includes filling it from empty.
func (st *stage) needs(rows []row) (gb, minutes float64) {
	perTB := float64(modelGBPerTB)
	if st.Disk && slices.Contains(rowNames(rows), rowPull) {
		perTB += pullGBPerTB
	}
	return fixedGB + perTB*st.GB/1000, fixedMinutes + minutesPerTB*st.GB/1000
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
	table := measure.Table{Head: []string{"estimate for each binary", "GB of disk", "minutes on 2 cores"}}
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
