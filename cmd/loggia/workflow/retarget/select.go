package retarget

import (
	"context"
	"errors"
	"slices"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// warningPlainSelection marks a plan that had to select without the cluster's evaluation.
const warningPlainSelection = "PlainSelection"

func (r Request) selectsAll() bool { return r.Newest == 0 && !r.Released }

// selectVersions returns the changes for those versions of a definition that the request covers. Both are highest first.
func (p *Plan) selectVersions(ctx context.Context, image v1.Image, versions []v1.Version) ([]*Change, error) {
	r := p.request
	var channels v1.List[v1.Channel]
	var err error
	if r.Released {
		if channels, err = p.cl.Channels(ctx, r.Gallery, image.Name); err != nil {
			return nil, err
		}
	}
	var all, plain []*Change
	higher := 0
	for _, v := range versions {
		c := &Change{Name: v.Gallery + "/" + v.Image + "/" + v.Name, Version: v, released: r.isReleased(v, channels.Value)}
		all = append(all, c)
		if r.selectsAll() || higher < r.Newest || r.Released && c.released {
			plain = append(plain, c)
		}
		if r.Remove || unusable(v) == "" {
			higher++
		}
	}
	if r.Remove { // the region's hosts may rely on the fallbacks
		return plain, nil
	}

	needs, err := p.cl.VersionNeeds(ctx, r.Gallery, image.Name, p.Region)
	switch {
	case errors.Is(err, gallery.ErrForbidden):
		p.warnPlainSelection(err)
		return plain, nil
	case err != nil:
		return nil, err
	}
	return r.selectNeeded(all, plain, needs.Value), nil
}

func (p *Plan) warnPlainSelection(cause error) {
	if slices.ContainsFunc(p.Warnings, func(w v1.Warning) bool { return w.Code == warningPlainSelection }) {
		return
	}
	p.Warnings = append(p.Warnings, v1.Warning{
		Code:    warningPlainSelection,
		Regions: []string{p.Region},
		Message: "the selection ignores retention and rollback targets: " + cause.Error(),
	})
}

// selectNeeded adds to plain what the cluster's evaluation selects.
func (r Request) selectNeeded(all, plain []*Change, evaluation []v1.VersionNeed) (selected []*Change) {
	needs := map[string]v1.VersionNeed{}
	for _, n := range evaluation {
		needs[n.Version] = n
	}
	wanted := map[string]bool{}
	for _, c := range all {
		n := needs[c.Version.Name]
		wanted[n.Version] = r.selectsAll() || n.Rank > 0 && n.Rank <= r.Newest || r.Released && (c.released || n.Needed != "")
	}
	named := map[*Change]bool{}
	for _, c := range plain {
		named[c] = true
		wanted[c.Version.Name] = true
	}
	addRollbackTargets(wanted, evaluation)

	for _, c := range all {
		n, exists := needs[c.Version.Name]
		c.need = n.Needed
		switch {
		case !exists || !wanted[n.Version]:
			continue
		case n.Removed != "":
			c.skip = "retention would remove it: " + n.Removed
		case !named[c]:
			c.Note = n.Needed
		}
		selected = append(selected, c)
	}
	return selected
}

// addRollbackTargets adds the versions to which channels would roll back from the wanted ones. A region that serves a
// channel and lacks that version would block the rollback in all regions.
func addRollbackTargets(wanted map[string]bool, needs []v1.VersionNeed) {
	for added := true; added; {
		added = false
		for _, n := range needs {
			if !wanted[n.Version] && slices.ContainsFunc(n.RollbackFrom, func(from string) bool { return wanted[from] }) {
				wanted[n.Version], added = true, true
			}
		}
	}
}

// isReleased reports whether an alias names a version or is moving to it. A removal ignores the aliases of its own region,
// because they fall back to other versions, which a second run would then remove too.
func (r Request) isReleased(v v1.Version, channels []v1.Channel) bool {
	counts := func(region string) bool { return !r.Remove || region != r.Target.Name }
	serves := func(c v1.VersionChannel) bool { return slices.ContainsFunc(c.Regions, counts) }
	awaits := func(c v1.Channel) bool {
		return c.Rollout != nil && c.Rollout.Version == v.Name ||
			slices.ContainsFunc(c.Regions, func(at v1.ChannelRegion) bool { return at.Pending == v.Name && counts(at.Name) })
	}
	return slices.ContainsFunc(v.LatestIn, counts) || slices.ContainsFunc(v.Channels, serves) || slices.ContainsFunc(channels, awaits)
}
