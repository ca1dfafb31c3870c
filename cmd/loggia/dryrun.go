package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/internal/textinput"
)

const (
	dryRunHelp   = "show the bytes and time for each region under the current bandwidth limits, and change nothing"
	dryRunNotice = "dry run: nothing is changed"
)

func (c publishCommands) dryRunUpdate(ctx context.Context, cl *client.Client, n []string, patch v1.VersionPatch) error {
	v, err := cl.Version(ctx, n[0], n[1], n[2], "")
	if err != nil {
		return err
	}
	estimate, err := c.publisher(cl).EstimateUpdate(ctx, v, patch)
	if err != nil {
		return err
	}
	removed := func(r v1.RegionEstimate) bool { return r.Replicas == 0 }
	if !patch.AllowRemoval && !v.AllowDeletionOfReplicas && slices.ContainsFunc(estimate.Regions, removed) {
		fmt.Fprintln(c.err, "warning: removing a region with completed replicas needs --allow-removal")
	}
	return c.printEstimate(estimate)
}

func (c publishCommands) printEstimate(estimate v1.Estimate) error {
	fmt.Fprintln(c.err, dryRunNotice)
	printWarnings(c.err, estimate.Warnings)
	t := table{head: []string{"REGION", "REPLICAS", "TO SEND", "TIME"}}
	for _, r := range estimate.Regions {
		bytes, took := display.Size(r.Bytes), "no limit set"
		switch {
		case r.Bytes == 0:
			took = "-"
		case r.Upload:
			took = "upload, not limited"
		case r.Seconds != nil:
			took = textinput.FormatDuration(time.Duration(math.Ceil(*r.Seconds)) * time.Second)
		}
		if r.UpperBound {
			bytes = "at most " + bytes
			if r.Seconds != nil {
				took = "at most " + took
			}
		}
		t.add(r.Region, fmt.Sprintf("%d -> %d", r.ReplicasBefore, r.Replicas), bytes, took)
	}
	return c.print(estimate, t)
}
