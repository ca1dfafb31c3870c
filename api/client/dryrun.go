package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"loggia/api/azure/fault"
	"loggia/api/v1"
)

const dryRunsPath = "/v1/dry-runs"

// errDryRunEnded is what a write returns in place of its result within DryRun.
var errDryRunEnded = errors.New("dry run: nothing was changed")

type dryRunKey struct{}

// dryRun holds the result of the first write that the cluster would accept.
type dryRun struct{ result *v1.DryRun }

// DryRun calls write with a context in which no client changes anything. Reads work as usual. A write that the cluster
// would refuse returns its usual error. The first one that it would accept returns an error too, as do all later ones, and
// DryRun returns its effects. A node without dry runs gives ErrOldNode. write must not make calls concurrently.
func DryRun(ctx context.Context, write func(context.Context) error) (v1.DryRun, error) {
	run := &dryRun{}
	err := write(context.WithValue(ctx, dryRunKey{}, run))
	if run.result != nil {
		return *run.result, nil
	}
	return v1.DryRun{Effects: []string{}, Warnings: []string{}}, err
}

// dryRunOf returns the dry run that must take the place of a call, or nil.
func dryRunOf(ctx context.Context, k call) *dryRun {
	run, _ := ctx.Value(dryRunKey{}).(*dryRun)
	if k.method == get || k.path == dryRunsPath {
		return nil
	}
	return run
}

// send sends the dry run of a call. It always returns an error.
func (run *dryRun) send(ctx context.Context, c *Client, k call) error {
	if run.result != nil {
		return errDryRunEnded
	}
	write, err := c.describeWrite(k)
	if err != nil {
		return err
	}
	result, err := c.dryRun(ctx, v1.DryRunRequest{DryRunWrite: write})
	switch refusal := result.Refusal; {
	case err != nil:
		return err
	case refusal != nil && k.arm != nil:
		message := cmp.Or(refusal.Detail, refusal.Message)
		return armError{&fault.Fault{Code: fault.Code(refusal.Code), Message: message, Target: refusal.Target}, refusal.Status}
	case refusal != nil:
		return v1.ToGallery(refusal.Error)
	}
	run.result = &result
	return errDryRunEnded
}

func (c *Client) describeWrite(k call) (write v1.DryRunWrite, err error) {
	if err := k.checkNames(); err != nil {
		return write, err
	}
	write = v1.DryRunWrite{Method: k.method, Path: k.path, IfMatch: k.header["If-Match"], IfNoneMatch: k.header["If-None-Match"]}
	if query := c.scoped(k.path, k.query); len(query) > 0 {
		write.Path += "?" + query.Encode()
	}
	if k.in != nil {
		write.Body, err = json.Marshal(k.in)
	}
	return write, err
}

func (c *Client) dryRun(ctx context.Context, request v1.DryRunRequest) (out v1.DryRun, err error) {
	err = c.do(ctx, call{method: post, path: dryRunsPath, in: request, out: &out})
	if errors.Is(err, ErrOldNode) {
		err = fmt.Errorf("no dry run is possible, and nothing was changed: %w", ErrOldNode)
	}
	return out, err
}

// Deletion names a gallery, an image, or a version or channel of that image, for DryRunDeletions.
type Deletion struct {
	Gallery, Image, Version, Channel string
	If                               Precondition
}

func (d Deletion) path() string {
	switch {
	case d.Version != "":
		return versionPath(d.Gallery, d.Image, d.Version)
	case d.Channel != "":
		return channelPath(d.Gallery, d.Image, d.Channel)
	case d.Image != "":
		return escape("v1", "galleries", d.Gallery, "images", d.Image)
	}
	return escape("v1", "galleries", d.Gallery)
}

// DryRunDeletions returns what deleting the resources in this order would do, and the errors of those that would fail.
func (c *Client) DryRunDeletions(ctx context.Context, first Deletion, more ...Deletion) (_ v1.DryRun, refused []error, _ error) {
	var writes []v1.DryRunWrite
	for _, d := range append([]Deletion{first}, more...) {
		write, err := c.describeWrite(call{method: remove, path: d.path(), header: d.If.header()})
		if err != nil {
			return v1.DryRun{}, nil, err
		}
		writes = append(writes, write)
	}
	result, err := c.dryRun(ctx, v1.DryRunRequest{DryRunWrite: writes[0], More: writes[1:]})
	refusals := result.Refusals
	if len(more) == 0 && result.Refusal != nil {
		refusals = []v1.Refusal{*result.Refusal}
	}
	for _, refusal := range refusals {
		refused = append(refused, v1.ToGallery(refusal.Error))
	}
	return result, refused, err
}
