package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// The rows that the code refers to. Every stage starts with rowFill and rowRestart, so that no other row has the
// memory of the fill.
const (
	rowFill    = "fill"
	rowRestart = "restart"
	rowCollect = "gc"
	rowNewNode = "new-node"
	rowPull    = "pull"
)

// row is one job with its targets.
type row struct {
	name     string
	run      func(*site, context.Context) (cost, error)
	judge    func(judgment)
	store    bool // runs at each size of -sizes
	disk     bool // runs for each disk of -disks
	readable bool // is left out in a store with skeletons
	required bool // runs whatever -rows says
	current  bool // runs only with this build
}

// The long rows come last, because a timeout ends the run of a site.
var allRows = []row{
	{name: rowRestart, run: (*site).restart, judge: judgeRestart, store: true, disk: true, required: true},
	{name: "uploads", run: (*site).holdUploads, judge: judgeUploads, store: true},
	{name: "replicate", run: (*site).replicateModels, judge: judgeConstant, store: true},
	{name: "rebuild", run: (*site).publishRebuilds, judge: judgeConstant, store: true},
	{name: "real", run: (*site).replicateRealData, judge: judgeReads, store: true},
	{name: "nbd", run: (*site).readOverNBD, judge: judgeNBD, disk: true},
	{name: rowNewNode, run: (*site).restartWithoutCache, store: true, disk: true},
	{name: rowCollect, run: (*site).collect, judge: judgeCollection, store: true, disk: true},
	{name: rowPull, run: (*site).pullSubject, store: true, disk: true},
	{name: "scrub", run: (*site).scrub, judge: judgeLinear, store: true, disk: true, readable: true},
	{name: "repair", run: (*site).repair, judge: judgeLinear, store: true, readable: true},
	// This has no ratio, because a slower collection includes more publishes. With 0.9.0 it may never end. It would
	// work with skeletons, but repeat the longest row of the run.
	{name: "busy-gc", run: (*site).collectBesidePublishes, store: true, readable: true, current: true},
}

func rowNames(rows []row) (names []string) {
	for _, r := range rows {
		names = append(names, r.name)
	}
	return names
}

// selectRows parses the value of -rows.
func selectRows(list string) ([]row, error) {
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(rowNames(allRows), name) {
			return nil, fmt.Errorf("-rows: no row %q; choose from %s", name, strings.Join(rowNames(allRows), ","))
		}
	}
	unwanted := func(r row) bool { return !r.required && !slices.Contains(names, r.name) }
	return slices.DeleteFunc(slices.Clone(allRows), unwanted), nil
}
