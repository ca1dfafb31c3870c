package retarget

import (
	"context"
	"errors"
	"slices"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// spareEarlier limits a removal to plain, and to what an addition with the same flags can have brought along. Otherwise
// the withdrawal of a test build or a bad release would also take the version on which the region's hosts rely.
//
// Nothing records an addition. But it has run after all of plain was published, and has changed no unselected version.
func (p *Plan) spareEarlier(ctx context.Context, all, plain, selected []*Change) (removed []*Change, _ error) {
	var published, othersChanged time.Time
	here := func(t v1.TargetRegion) bool { return t.Name == p.Region }
	for _, c := range all {
		switch v := c.Version; {
		case slices.Contains(plain, c) && v.Published.After(published):
			published = v.Published
		case !slices.Contains(selected, c) && slices.ContainsFunc(v.TargetRegions, here) && v.Updated.After(othersChanged):
			othersChanged = v.Updated
		}
	}
	for _, c := range selected {
		if v := c.Version; !slices.Contains(plain, c) {
			changedSince := v.Updated.After(v.Published) && v.Updated.After(published) && v.Updated.After(othersChanged)
			if !changedSince || v.Location == p.Region {
				continue
			}
			earlier, err := p.replicatedBefore(ctx, v, published) // the change may have concerned another setting
			if err != nil {
				return nil, err
			}
			if earlier {
				continue
			}
		}
		removed = append(removed, c)
	}
	return removed, nil
}

// replicatedBefore reports whether the plan's region had begun to receive each disk of v before t.
func (p *Plan) replicatedBefore(ctx context.Context, v v1.Version, t time.Time) (bool, error) {
	status, err := p.cl.VersionStatus(ctx, v.Gallery, v.Image, v.Name)
	if err != nil && !errors.Is(err, gallery.ErrNotFound) {
		return false, err
	}
	luns := map[int]bool{}
	for _, region := range status.Regions {
		for _, r := range region.Replicas {
			if region.Region == p.Region && !r.Started.IsZero() && r.Started.Before(t) {
				luns[r.LUN] = true
			}
		}
	}
	return len(luns) == len(v.Disks), nil
}
