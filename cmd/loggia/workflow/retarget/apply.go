package retarget

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/conditional"
	"loggia/gallery"
)

// CheckRemoval fails if the plan would delete completed replicas without permission. The cluster checks the same for
// each version, but by then others may have lost the region.
func (p *Plan) CheckRemoval(ctx context.Context) error {
	finished := func(r v1.Replica) bool { return !r.Finished.IsZero() }
	here := func(r v1.RegionStatus) bool { return r.Region == p.Region && slices.ContainsFunc(r.Replicas, finished) }
	for _, c := range p.Versions {
		v := c.Version
		if c.Action != Remove || p.request.AllowRemoval || v.AllowDeletionOfReplicas {
			continue
		}
		s, err := p.cl.VersionStatus(ctx, v.Gallery, v.Image, v.Name)
		if err != nil && !errors.Is(err, gallery.ErrNotFound) {
			return err
		}
		if slices.ContainsFunc(s.Regions, here) {
			return &gallery.Error{
				Kind: gallery.ErrNotAllowed,
				Message: fmt.Sprintf("completed replicas in %s would be deleted, such as that of %s; add --allow-removal",
					p.Region, c.Name),
			}
		}
	}
	return nil
}

// Apply makes the changes, and calls progress before each version. It continues after a refusal, which Err reports.
// The default regions come first, so that they cover versions that are published meanwhile.
func (p *Plan) Apply(ctx context.Context, progress func(done int)) error {
	for _, c := range p.Defaults {
		if err := c.record(p.applyDefault(ctx, c)); err != nil {
			return err
		}
	}
	for i, c := range p.Versions {
		progress(i)
		if err := c.record(p.applyVersion(ctx, c)); err != nil {
			return err
		}
	}
	return nil
}

// refusals are the errors that concern one resource, and leave it unchanged.
var refusals = []error{
	gallery.ErrLocked, gallery.ErrForbidden, gallery.ErrNotAllowed, gallery.ErrInvalid, gallery.ErrImmutable,
	gallery.ErrQuota, gallery.ErrConflict, gallery.ErrPrecondition, gallery.ErrKeyUnavailable, gallery.ErrNotFound,
}

// record notes a refusal, and returns any other error.
func (c *Change) record(err error) error {
	switch {
	case err == nil:
	case slices.ContainsFunc(refusals, func(kind error) bool { return errors.Is(err, kind) }):
		c.refuse(err)
	default:
		return fmt.Errorf("%s: %w", c.Name, err)
	}
	return nil
}

func (p *Plan) applyVersion(ctx context.Context, c *Change) error {
	return conditional.Retry(func() error {
		v := c.Version
		patch := p.request.classify(c)
		if !c.pending() {
			return nil
		}
		written, err := p.cl.PatchVersion(ctx, v.Gallery, v.Image, v.Name, patch, client.Precondition{IfMatch: v.ETag})
		p.warn(v, written.Warnings)
		if !errors.Is(err, gallery.ErrPrecondition) && !errors.Is(err, gallery.ErrNotFound) {
			return err
		}
		current, readErr := p.cl.CurrentVersion(ctx, v.Gallery, v.Image, v.Name)
		if errors.Is(readErr, gallery.ErrNotFound) {
			c.MarkDeleted()
			return nil
		}
		if readErr == nil {
			c.Version = current
		}
		return cmp.Or(readErr, err)
	})
}

// MarkDeleted records that retention or another user has deleted the version since it was selected.
func (c *Change) MarkDeleted() { c.Action, c.Note = Skipped, "it was deleted" }

func (p *Plan) applyDefault(ctx context.Context, c *Change) error {
	return conditional.Retry(func() error {
		patch := p.request.classifyDefault(c)
		if !c.pending() {
			return nil
		}
		_, err := p.cl.PatchImage(ctx, c.image.Gallery, c.image.Name, patch, client.Precondition{IfMatch: c.image.ETag})
		if !errors.Is(err, gallery.ErrPrecondition) {
			return err
		}
		current, readErr := p.cl.Image(ctx, c.image.Gallery, c.image.Name)
		if readErr == nil {
			c.image = current
		}
		return cmp.Or(readErr, err)
	})
}

// warn keeps each warning about the plan's region once.
func (p *Plan) warn(v v1.Version, warnings []v1.Warning) {
	for _, w := range warnings {
		if w.Alias != "" {
			w.Message = v.Gallery + "/" + v.Image + ": " + w.Message
		}
		known := slices.ContainsFunc(p.Warnings, func(old v1.Warning) bool { return old.Message == w.Message })
		if !known && slices.Contains(w.Regions, p.Region) {
			p.Warnings = append(p.Warnings, w)
		}
	}
}

// Err returns an error that matches the first refusal, or nil if there is none.
func (p *Plan) Err() error {
	refused := slices.DeleteFunc(slices.Concat(p.Versions, p.Defaults), func(c *Change) bool { return c.err == nil })
	if len(refused) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d changes refused, such as that of %s: %w",
		len(refused), len(p.Versions)+len(p.Defaults), refused[0].Name, refused[0].err)
}

// Expected returns the versions that the region should have after Apply.
func (p *Plan) Expected() []*Change {
	return slices.DeleteFunc(slices.Clone(p.Versions), func(c *Change) bool {
		return p.request.Remove || c.Action == Skipped || c.Action == Refused
	})
}
