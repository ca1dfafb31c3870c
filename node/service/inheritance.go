package service

import (
	"cmp"
	"context"
	"slices"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// This file decides the regions and the encryption set of a new version whose request leaves them open.

// PlanVersion returns a new version as UpdateVersion would complete it. It does not check that the version is admitted.
func (s *Galleries) PlanVersion(ctx context.Context, ref gallery.VersionRef, w resource.Write,
	change resource.Change[gallery.ImageVersion]) (resource.VersionPlan, error) {
	row := gallery.ImageVersion{Ref: ref}
	if err := change(&row); err != nil {
		return resource.VersionPlan{}, err
	}
	inherited := s.completeVersion(ctx, s.o.State.View(), w, &row)
	if err := setRegions(ctx, &row); err != nil {
		return resource.VersionPlan{}, err
	}
	for i := range row.Encryption {
		row.Encryption[i].Region = row.Location
	}
	return resource.VersionPlan{ImageVersion: row, Inheritance: inherited}, nil
}

// completeVersion fills in what a new version leaves open, as far as w asks for it: first from the image's defaults,
// and then from its predecessors.
func (s *core) completeVersion(ctx context.Context, v *state.View, w resource.Write, row *gallery.ImageVersion) (out resource.Inheritance) {
	image := v.Image(row.Ref.ImageRef)
	if image == nil || !w.UseDefaults {
		return out
	}
	caller := resource.CallerOf(ctx).NameRegion()
	image.Defaults.Fill(row, caller)
	if !w.Inherit {
		return out
	}

	before := v.PredecessorsOf(row.Ref)
	if from := before.Regions; from != nil && len(row.Publishing.TargetRegions) == 0 {
		out.RegionsFrom = from.Ref.Version.String()
		var inherited gallery.ImageDefaults
		inherited.Regions, out.Warnings = inheritableRegions(v, from, row.Publishing)
		inherited.Fill(row, s.inheritedHome(v, from, inherited.Regions, caller))
	}
	if from := before.Encryption; from != nil && !row.Encrypted() {
		out.EncryptionFrom = from.Ref.Version.String()
		home := cmp.Or(gallery.NormalizeRegion(string(row.Location)), caller)
		row.Encryption = []gallery.DiskEncryption{{LUN: gallery.LUNOS, Set: inheritedSet(from, home)}}
	}
	return out
}

// inheritableRegions returns the regions of a version that take new versions, and a warning for each of the others. They
// keep their replica counts and storage classes, unless the request names those or the region's stores no longer allow them.
func inheritableRegions(v *state.View, from *gallery.ImageVersion,
	request gallery.PublishingProfile) (regions []gallery.DefaultRegion, skipped []v1.Warning) {
	for _, t := range from.Publishing.Targets() {
		if obstacle := obstacleToInheriting(v, from.Ref.Subscription, t.Region); obstacle != "" {
			skipped = append(skipped, regionWarning(v1.WarningRegionSkipped, t.Region,
				"region %s is not inherited from %s, because %s", t.Region, from.Ref.Version, obstacle))
			continue
		}
		region := gallery.DefaultRegion{Region: t.Region}
		if request.ReplicaCount == 0 && t.ReplicaCount > 1 {
			region.ReplicaCount = t.ReplicaCount
		}
		stores := slices.DeleteFunc(values(v.Stores(t.Region)), func(s gallery.Store) bool { return s.Draining })
		_, unplaceable := gallery.Slots(t, stores)
		if request.StorageClass == "" && t.StorageClass != gallery.StandardLRS && unplaceable == nil {
			region.StorageClass = t.StorageClass
		}
		regions = append(regions, region)
	}
	return regions, skipped
}

// obstacleToInheriting says why a region takes no new versions of a subscription, or returns "".
func obstacleToInheriting(v *state.View, sub gallery.SubscriptionID, region gallery.RegionName) string {
	switch {
	case needsApproval(v, sub, region):
		return "it is restricted; see loggia region access request"
	case !slices.ContainsFunc(v.Stores(region), func(s *gallery.Store) bool { return !s.Draining }):
		return "its stores are draining or removed"
	}
	return ""
}

// inheritedHome chooses the home region among inherited regions: the caller's, or else that of the predecessor. It avoids
// one that is offline, since the home region runs the imports.
func (s *core) inheritedHome(v *state.View, from *gallery.ImageVersion, regions []gallery.DefaultRegion,
	caller gallery.RegionName) gallery.RegionName {
	candidates := []gallery.RegionName{caller, from.Location}
	if hasRegionalSets(from) { // only the same home region leads to the same key in each region
		slices.Reverse(candidates)
	}
	for _, r := range regions {
		candidates = append(candidates, r.Region)
	}
	reached := func(n *gallery.Node) bool { return s.o.Cluster == nil || s.o.Cluster.Reaches(n.ID) }
	for _, name := range candidates {
		inherited := slices.ContainsFunc(regions, func(r gallery.DefaultRegion) bool { return r.Region == name })
		if inherited && slices.ContainsFunc(v.Nodes(name), reached) {
			return name
		}
	}
	return caller
}

func hasRegionalSets(row *gallery.ImageVersion) bool {
	home, _ := row.EncryptionSet(row.Location, gallery.LUNOS)
	return slices.ContainsFunc(row.Encryption, func(d gallery.DiskEncryption) bool { return d.LUN == gallery.LUNOS && !d.Set.Equal(home) })
}

// inheritedSet returns the set of an encrypted version's OS disk in a region, or else in its home region. If only data
// disks are encrypted, it returns one of their sets.
func inheritedSet(from *gallery.ImageVersion, region gallery.RegionName) gallery.EncryptionSetRef {
	for _, name := range []gallery.RegionName{region, from.Location} {
		if set, ok := from.EncryptionSet(name, gallery.LUNOS); ok {
			return set
		}
	}
	return from.Encryption[0].Set
}
