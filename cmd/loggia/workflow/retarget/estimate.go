package retarget

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/diskspace"
	"loggia/internal/printable"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
)

// Total is what a plan would transfer and store.
type Total struct {
	Bytes       int64    `json:"bytes"`             // deltas may save some
	Seconds     *float64 `json:"seconds,omitempty"` // under the bandwidth limits; absent unless they cover every transfer
	SpaceNeeded int64    `json:"spaceNeeded"`
	SpaceFree   *int64   `json:"spaceFree,omitempty"` // absent if a store cannot tell
	NoSpace     bool     `json:"noSpace,omitempty"`
}

// estimator counts the data that several versions of a definition share only once.
type estimator struct {
	*Plan
	known     *idset.Set         // the chunks that the region has or gets for the current definition and encryption set
	read      map[string]bool    // the versions in known
	leaves    map[chunk.ID]int64 // the leaves in known, with the distinct bytes that each added to the first version that had it
	seconds   float64
	unlimited bool
}

// Estimate fills in the bytes, the Total and the refusals that can be foreseen. It calls progress before each version.
func (p *Plan) Estimate(ctx context.Context, progress func(done int)) error {
	p.Total = &Total{}
	e := &estimator{Plan: p, known: idset.New("", 0)}
	defer func() { e.known.Close() }()

	group := func(c *Change) string { return c.Version.Image + " " + strings.ToLower(c.Version.EncryptionSet) }
	order := slices.SortedStableFunc(slices.Values(p.Versions), func(a, b *Change) int { return strings.Compare(group(a), group(b)) })
	for i, c := range order {
		progress(i)
		if i == 0 || group(c) != group(order[i-1]) {
			e.known.Close()
			e.known, e.read = idset.New("", 0), map[string]bool{}
			e.leaves = map[chunk.ID]int64{}
		}
		if err := c.record(e.add(ctx, c)); err != nil {
			return err
		}
	}

	t := p.Total
	if !e.unlimited {
		t.Seconds = &e.seconds
	}
	if needed := diskspace.WithOverhead(t.SpaceNeeded); t.SpaceFree != nil && needed > *t.SpaceFree {
		t.NoSpace = true
		p.Warnings = slices.DeleteFunc(p.Warnings, func(w v1.Warning) bool { return w.Code == v1.WarningNoSpace })
		p.Warnings = append(p.Warnings, v1.Warning{
			Code:    v1.WarningNoSpace,
			Regions: []string{p.Region},
			Message: fmt.Sprintf("the selection does not fit into %s: it needs about %s, and %s are free; "+
				"add space or select fewer versions",
				p.Region, printable.Size(needed), printable.Size(*t.SpaceFree)),
		})
	}
	if p.request.Remove {
		p.noteReleases()
	}
	return nil
}

// noteReleases marks the removed versions that an alias names in the region. The cluster's warnings cannot, because they
// assume that the other versions stay.
func (p *Plan) noteReleases() {
	for _, c := range p.Versions {
		var aliases []string
		if slices.Contains(c.Version.LatestIn, p.Region) {
			aliases = append(aliases, "latest")
		}
		for _, channel := range c.Version.Channels {
			if slices.Contains(channel.Regions, p.Region) {
				aliases = append(aliases, channel.Name)
			}
		}
		if c.Action == Remove && len(aliases) > 0 {
			c.Note = p.Region + " serves it as " + strings.Join(aliases, ", ")
		}
	}
}

func (e *estimator) add(ctx context.Context, c *Change) error {
	v := c.Version
	request := v1.EstimateRequest{VersionPatch: e.request.classify(c)}
	underWay := c.Action == Unchanged && !e.request.Remove && v.State != string(gallery.AggregatedCompleted)
	if !c.pending() && !underWay {
		return nil
	}
	if len(v.Imports) > 0 {
		c.Note = "its size is unknown until its import has finished"
		return nil
	}

	region, warnings, err := e.estimateVersion(ctx, v, request)
	if i := slices.IndexFunc(warnings, func(w v1.Warning) bool { return w.Code == v1.WarningLocked }); i >= 0 && c.pending() {
		return &gallery.Error{Kind: gallery.ErrLocked, Message: warnings[i].Message}
	}
	if err == nil && region.Bytes > 0 {
		var part float64
		if part, err = e.missingPart(ctx, c, region.Bases); err != nil {
			return err
		}
		request.Bytes = map[string]int64{e.Region: int64(math.Round(part * float64(region.Bytes)))}
		region, warnings, err = e.estimateVersion(ctx, v, request)
	}
	if err != nil {
		return err
	}

	e.warn(v, warnings)
	c.Bytes = region.Bytes
	e.Total.Bytes += region.Bytes
	e.Total.SpaceNeeded += region.SpaceNeeded
	e.Total.NoSpace = e.Total.NoSpace || region.NoSpace
	if region.SpaceFree != nil {
		e.Total.SpaceFree = region.SpaceFree
	}
	if region.Seconds != nil {
		e.seconds += *region.Seconds
	} else if region.Bytes > 0 {
		e.unlimited = true
	}
	return nil
}

func (e *estimator) estimateVersion(ctx context.Context, v v1.Version, r v1.EstimateRequest) (v1.RegionEstimate, []v1.Warning, error) {
	estimate, err := e.cl.Estimate(ctx, v.Gallery, v.Image, v.Name, r)
	for _, region := range estimate.Regions {
		if region.Region == e.Region {
			return region, estimate.Warnings, err
		}
	}
	return v1.RegionEstimate{}, estimate.Warnings, err
}

// missingPart returns the fraction of a version that is neither in the bases nor in the versions before it.
func (e *estimator) missingPart(ctx context.Context, c *Change, bases []string) (float64, error) {
	v := c.Version
	for _, name := range bases {
		if e.read[name] {
			continue
		}
		e.read[name] = true
		base, err := e.cl.Version(ctx, v.Gallery, v.Image, name[strings.LastIndexByte(name, '/')+1:], "")
		if err == nil {
			_, _, err = e.addChunks(ctx, base)
		}
		if err != nil && !unreadable(err) {
			return 0, err
		}
	}

	total, missing, err := e.addChunks(ctx, v)
	if unreadable(err) {
		c.Note = "counted in full, because its manifest cannot be read through this node"
		return 1, nil
	}
	return float64(missing) / float64(max(total, 1)), err
}

// addChunks adds a version to known. It returns the bytes of its distinct chunks, since the stored size counts a repeated
// chunk once, and the part of those that was missing. A leaf that an earlier version had is not read again.
func (e *estimator) addChunks(ctx context.Context, v v1.Version) (total, missing int64, err error) {
	own := idset.New("", 0)
	defer own.Close()
	counted := map[chunk.ID]bool{}
	wasRead := func(span manifest.SpanRef) bool {
		_, ok := e.leaves[span.ID]
		return ok
	}
	err = e.cl.Spans(ctx, v, wasRead, func(span manifest.SpanRef, chunks []chunk.Ref) error {
		distinct := e.leaves[span.ID]
		for _, ref := range chunks {
			first, ownErr := own.AddNew(ref.ID, 0)
			isNew, knownErr := e.known.AddNew(ref.ID, 0)
			if err := errors.Join(ownErr, knownErr); err != nil {
				return err
			}
			if first {
				distinct += int64(ref.Length)
			}
			if isNew {
				missing += int64(ref.Length)
			}
		}
		if !counted[span.ID] {
			total += distinct
		}
		counted[span.ID], e.leaves[span.ID] = true, distinct
		return nil
	})
	return total, missing, err
}

// unreadable reports whether an error only means that a manifest is not available for the comparison.
func unreadable(err error) bool {
	kinds := []error{gallery.ErrNotFound, gallery.ErrForbidden, gallery.ErrRevoked, gallery.ErrUnavailable, gallery.ErrKeyUnavailable}
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}
