package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// stage is a store of one size, or a store with one large disk, and what was measured there.
type stage struct {
	GB        float64         `json:"gb"` // as requested; 0 is the almost empty store
	Disk      bool            `json:"oneDisk"`
	Skeletons float64         `json:"skeletonGB,omitempty"` // the part of GB that has no data
	Costs     map[string]cost `json:"costs"`                // by row; a row that was not reached is absent
	Contents  contents        `json:"contents"`
}

func (st *stage) String() string {
	switch {
	case st.Disk:
		return fmt.Sprintf("a disk of %g GB", st.GB)
	case st.GB == 0:
		return "an empty store"
	}
	return fmt.Sprintf("a store of %g GB", st.GB)
}

// rows returns the selected rows that apply to the stage, after the one that fills it.
func (st *stage) rows(selected []row) []row {
	fill := (*site).fill
	if st.Disk {
		fill = (*site).publishDisk
	}
	rows := []row{{name: rowFill, run: func(s *site, ctx context.Context) (cost, error) { return fill(s, ctx, st.GB) }}}
	for _, r := range selected {
		applies := st.Disk && r.disk || !st.Disk && r.store
		if applies && (st.Skeletons == 0 || !r.readable) {
			rows = append(rows, r)
		}
	}
	return rows
}

// stages returns the stages of a run, grouped by site. The store grows from one size to the next, and each disk has a
// site of its own.
func (o options) stages() (sites [][]*stage) {
	if len(o.sizes) > 0 {
		growing := []*stage{{Costs: map[string]cost{}}}
		for _, gb := range o.sizes {
			growing = append(growing, &stage{GB: gb, Skeletons: max(0, gb-o.readableGB), Costs: map[string]cost{}})
		}
		sites = append(sites, growing)
	}
	for _, gb := range o.disks {
		sites = append(sites, []*stage{{GB: gb, Disk: true, Costs: map[string]cost{}}})
	}
	return sites
}

// forRelease returns the options of the baseline, which leave out what an earlier release needs hours for, or cannot do.
func (o options) forRelease(binary string) options {
	tooLarge := func(gb float64) bool { return gb > min(releaseGB, o.readableGB) }
	o.loggia = binary
	o.profiles = ""
	o.sizes = slices.DeleteFunc(slices.Clone(o.sizes), tooLarge)
	o.disks = slices.DeleteFunc(slices.Clone(o.disks), tooLarge)
	o.rows = slices.DeleteFunc(slices.Clone(o.rows), func(r row) bool { return r.current })
	return o
}

// measureAll measures one binary, and fills in the stages. A job that fails is a result and not an error. It calls
// save after each row, and prints each stage when it ends.
func measureAll(ctx context.Context, o options, binary string, sites [][]*stage, save func() error) (err error) {
	for _, stages := range sites {
		if ctx.Err() != nil {
			break
		}
		err = errors.Join(err, withSite(ctx, o, func(s *site) error {
			for _, st := range stages {
				usable, err := s.measureStage(ctx, st, save)
				if err := errors.Join(err, save(), printStage(os.Stdout, binary, o, st)); err != nil || !usable {
					return err
				}
			}
			return nil
		}))
	}
	return errors.Join(err, printSizing(os.Stdout, binary, slices.Concat(sites...)))
}

// measureStage runs the rows of a stage. The site is no longer usable if the store could not be filled, or if a job
// timed out and may still be running.
func (s *site) measureStage(ctx context.Context, st *stage, save func() error) (usable bool, err error) {
	usable = true
	for _, r := range st.rows(s.rows) {
		c, timedOut := s.measureRow(ctx, st, r)
		if ctx.Err() != nil {
			break
		}
		st.Costs[r.name] = c
		if err := save(); err != nil {
			return false, err
		}
		if timedOut || r.name == rowFill && c.Failure != "" {
			usable = false
			break
		}
	}
	st.Contents, err = s.contents()
	return usable, errors.Join(err, ctx.Err())
}

func (s *site) measureRow(ctx context.Context, st *stage, r row) (c cost, timedOut bool) {
	if r.name != rowFill {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.timeout)
		defer cancel()
	}
	s.job = fmt.Sprintf("store-%g-%s", st.GB, r.name)
	if st.Disk {
		s.job = fmt.Sprintf("disk-%g-%s", st.GB, r.name)
	}

	c, err := r.run(s, ctx)
	timedOut = err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)
	outcome := fmt.Sprintf("%v, %v of CPU time", c.Wall.Round(time.Millisecond), c.CPU)
	if timedOut {
		err = fmt.Errorf("no result within %v", s.timeout)
	}
	if err != nil {
		c = cost{Failure: errors.Join(err, s.cluster.Exited()).Error()}
		outcome = c.Failure
	}
	fmt.Fprintf(os.Stderr, "%s, %v: %s\n", r.name, st, outcome)
	return c, timedOut
}
