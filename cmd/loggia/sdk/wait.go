package sdk

import (
	"context"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/internal/clierr"
)

// WaitOptions say what to wait for. Without Regions and Count, that is all regions of the version.
type WaitOptions struct {
	Regions []string // each of them must be complete
	Count   int      // at least so many regions must be complete
	// ThroughFailures keeps waiting while failed regions retry.
	ThroughFailures bool

	// Progress gets the version's status at the start and after each change, with the bytes and the rate of each replica.
	Progress func(v1.VersionStatus) `json:"-" yaml:"-"`
}

// Wait returns when a version is complete in the given regions, or in all its regions if none is given. It fails with
// ErrReplication once a region has failed and the others are done, or if an awaited region is removed from the version.
// The cluster keeps retrying, also after ctx has ended.
func (c *Client) Wait(ctx context.Context, name string, regions ...string) error {
	return c.WaitWith(ctx, name, WaitOptions{Regions: regions})
}

// WaitWith is Wait with options.
func (c *Client) WaitWith(ctx context.Context, name string, o WaitOptions) (err error) {
	defer func() { err = explain(ctx, connectTerms, err) }()
	n, err := param.SplitName(name, 3)
	if err != nil {
		return err
	}
	if o.Count < 0 {
		return clierr.Usagef("WaitOptions.Count %d: must not be negative", o.Count)
	}
	v, err := c.api.Version(ctx, n[0], n[1], n[2], "")
	if err != nil {
		return err
	}
	goal := replication.Goal{All: len(o.Regions) == 0 && o.Count == 0, Regions: o.Regions, Count: o.Count}
	_, err = replication.Wait(ctx, c.api, v, goal,
		replication.Options{Log: c.log(connectTerms), ThroughFailures: o.ThroughFailures, Progress: o.Progress})
	return err
}
