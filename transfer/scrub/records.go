package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/collect"
	"loggia/transfer/repository"
)

// content is what a version record says of a disk and the log says, too.
type content struct{ root, table digest.Digest }

// records looks for the version records of whole disks, one of each root: a rebuild needs them.
func (c *check) records(ctx context.Context) error {
	looked := map[digest.Digest]bool{}
	for _, d := range c.State.Whole {
		if looked[d.Root] {
			continue
		}
		looked[d.Root] = true
		f, err := c.record(ctx, d.Root)
		if err != nil {
			return err
		}
		if f != nil {
			f.Disk, f.Record = d.Name, true
			if err := c.Found(*f); err != nil {
				return err
			}
		}
		c.reportProgress()
	}
	return nil
}

// record looks for a good record of a root: nil where there is one. Damaged ones beside it do no harm, and stay where a repair has written another.
func (c *check) record(ctx context.Context, root digest.Digest) (*Finding, error) {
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

// statUnlistedRecord asks for a record that a listing does not show yet: whoever completes a copy writes it beside the pack that has the root.
func (c *check) statUnlistedRecord(ctx context.Context, root digest.Digest) error {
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

// List is where the keys stand that a collection has condemned.
type List struct {
	Claim uint64
	ID    digest.Digest
	Keys  string // the list itself, separated by spaces, if it is not in the store
}

func (l *List) read(ctx context.Context, r *repository.Repository) (collect.List, error) {
	if l.Keys != "" {
		return collect.NewList(strings.Fields(l.Keys)), nil
	}
	return collect.ReadList(ctx, r, l.Claim, l.ID)
}

// condemned reads the list of a collection that waits, if one does. Without it what the list names is orphaned.
func (c *check) condemned(ctx context.Context) error {
	if c.List == nil {
		return nil
	}
	list, err := c.List.read(ctx, c.Repository)
	if err == nil {
		c.list = list
		return nil
	}
	f := Finding{Kind: Damaged, Key: c.Repository.Keys.Condemned(c.List.Claim, c.List.ID), Detail: "needed by a pending garbage collection: " + err.Error()}
	switch {
	case errors.Is(err, blobstore.ErrNotFound):
		f.Kind = Lost
	case !errors.Is(err, collect.ErrList) && !errors.Is(err, blobstore.ErrDamaged):
		return err
	}
	return c.Found(f)
}
