package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/repository"
)

// content is the root and table of a disk, on which its version record and the cluster state must agree.
type content struct{ root, table digest.Digest }

// records checks that each complete disk has a version record, which is needed to recover it without the cluster state.
func (c *scrubber) records(ctx context.Context) error {
	checked := map[digest.Digest]bool{}
	for _, d := range c.State.Whole {
		if checked[d.Root] {
			continue
		}
		checked[d.Root] = true
		f, err := c.record(ctx, d.Root)
		if err != nil {
			return err
		}
		if f != nil {
			f.Disk = d.Name
			f.Record = true
			if err := c.Found(*f); err != nil {
				return err
			}
		}
		c.reportProgress()
	}
	return nil
}

// record returns a Finding unless a root has at least one intact version record. Further damaged records are harmless,
// because a repair writes a new record and leaves the old one.
func (c *scrubber) record(ctx context.Context, root digest.Digest) (*Finding, error) {
	if len(c.recorded[root]) == 0 {
		if err := c.statUnlistedRecord(ctx, root); err != nil {
			return nil, err
		}
	}
	if len(c.recorded[root]) == 0 {
		return &Finding{Kind: Lost, Key: c.Repository.Keys.Prefix() + "v/*/" + root.String(), Detail: "no version record refers to it"}, nil
	}

	if !c.reads(root) {
		return nil, nil
	}

	var bad *Finding
	for _, epoch := range slices.Backward(c.recorded[root]) { // the newest first
		v, err := c.Repository.Version(ctx, epoch, root)
		if err == nil && !c.named[content{v.Root, v.Table}] {
			err = fmt.Errorf("%w: it refers to table %s, which is not in the cluster state", repository.ErrDamaged, v.Table.Short())
		}
		if err == nil {
			return nil, nil
		}
		if !repository.Unreadable(err) && !errors.Is(err, blobstore.ErrDamaged) {
			return nil, err
		}
		if bad == nil {
			bad = &Finding{Kind: Damaged, Key: c.Repository.Keys.Version(epoch, root), Detail: err.Error()}
		}
	}
	return bad, nil
}

// statUnlistedRecord looks for a record that the listing may have omitted. A replica's record has the same epoch as the
// pack that contains its root.
func (c *scrubber) statUnlistedRecord(ctx context.Context, root digest.Digest) error {
	loc, ok, err := c.view.Lookup(root)
	if err != nil || !ok {
		return err
	}
	_, err = c.Repository.Store.Stat(ctx, c.Repository.Keys.Version(loc.Epoch, root))
	if errors.Is(err, blobstore.ErrNotFound) {
		return nil
	}
	if err == nil {
		c.recorded[root] = append(c.recorded[root], loc.Epoch)
	}
	return err
}
