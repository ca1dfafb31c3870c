package service

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"loggia/api/audit"
	"loggia/api/resource"
	"loggia/api/sample"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/bases"
)

// Estimate says what a change of a version would transfer. If the version does not exist, its disks are assumed to be
// uploaded to the caller's region. change applies the patch of the request.
func (s *Usage) Estimate(ctx context.Context, ref gallery.VersionRef, change resource.Change[gallery.ImageVersion],
	request v1.EstimateRequest) (out v1.Estimate, err error) {
	v := s.o.State.View()
	old := v.Version(ref)
	row := gallery.ImageVersion{Ref: ref, ResourceGroup: gallery.DefaultGroup}
	if old != nil && request.Location != "" && old.ImportFailed() && len(old.Disks) == 0 {
		old = nil // only a publish names a location, and it replaces a failed import
	} else if old != nil {
		if row, err = deepCopy(old); err != nil {
			return out, err
		}
	} else if other := v.VersionByNumber(ref); other != nil {
		return out, gallery.SecondSpelling(ref, other.Ref.Version)
	}
	if err := change(&row); err != nil {
		return out, err
	}
	if err := checkEstimated(ctx, v, &row, old); err != nil {
		return out, err
	}

	entry := func(region gallery.RegionName) *v1.RegionEstimate {
		i := slices.IndexFunc(out.Regions, func(e v1.RegionEstimate) bool { return e.Region == string(region) })
		if i < 0 {
			i = len(out.Regions)
			out.Regions = append(out.Regions, v1.RegionEstimate{Region: string(region)})
		}
		return &out.Regions[i]
	}

	for _, set := range row.Publishing.ReplicaSets() {
		entry(set.Region).Replicas += set.ReplicaCount
	}
	if old == nil {
		entry(resource.CallerOf(ctx).Region).Upload = true
	} else {
		for _, set := range old.Publishing.ReplicaSets() {
			entry(set.Region).ReplicasBefore += set.ReplicaCount
		}
	}

	encryptionSet := cmp.Or(row.EncryptionSetID(gallery.LUNOS), request.EncryptionSet)
	manifests := bases.Remembering(s.o.Manifests) // most regions have the same candidates
	var sources []gallery.RegionName
	for i := range out.Regions {
		e := &out.Regions[i]
		region := gallery.RegionName(e.Region)
		if e.ReplicasBefore == 0 && needsApproval(v, ref.Subscription, region) {
			return out, errorf(gallery.ErrNotAllowed,
				"region %q is restricted and the subscription has no approval; run `loggia region access request %s`", region, region)
		}
		if limit, set := v.QuotaLimit(gallery.QuotaStoredBytes, ref.Subscription, region); set && old == nil && !e.Upload {
			if used := v.QuotaUsed(gallery.QuotaStoredBytes, ref.Subscription, region); used >= limit {
				return out, errorf(gallery.ErrQuota, "the subscription stores %d bytes in region %q and the limit is %d; "+
					"leave the region out, or ask an operator to raise the quota StoredBytes", used, region, limit)
			}
		}

		missing, complete := missingBytes(v, &row, region)
		if complete && e.Replicas > 0 || e.Upload { // a removed region loses its replicas at once
			sources = append(sources, region)
		}
		if complete || e.Replicas == 0 && !e.Upload {
			continue
		}

		e.Bytes = missing
		e.UpperBound = old != nil
		e.Bases = s.basesIn(ctx, v, ref, encryptionSet, e, manifests, sample.Parse(request.Sample))
		if n, ok := request.Bytes[e.Region]; n < 0 {
			return out, errorf(gallery.ErrInvalid, "bytes: %d for region %s must not be negative", n, region)
		} else if ok {
			e.Bytes, e.UpperBound = n, n > 0 && !e.Upload && len(e.Bases) > 0 // deltas against a base may send less
		}
	}

	estimateTimes(v, sources, out.Regions)
	out.Warnings = resource.Warnings(v.LostAliases(ref, &row.Publishing))
	out.Warnings = slices.Concat(out.Warnings, PlacementWarnings(v, &row, old), lockWarnings(v, old))
	for i := range out.Regions {
		out.Warnings = append(out.Warnings, estimateSpace(v, &row, &out.Regions[i])...)
	}
	return out, nil
}

// checkEstimated fills in the default regions and refuses targets that the cluster cannot hold.
func checkEstimated(ctx context.Context, v *state.View, row, old *gallery.ImageVersion) error {
	if err := setRegions(ctx, row); err != nil {
		return err
	}
	if err := row.Validate(); err != nil {
		return err
	}
	if len(row.Imports) > 0 {
		return errorf(gallery.ErrConflict, "the size of %s is unknown until its import has finished", row.Ref)
	}
	if !row.TargetsHome() && (old == nil || old.TargetsHome()) && v.Region(row.Location) != nil {
		return errorf(gallery.ErrInvalid, "the target regions must include the home region %q", row.Location)
	}
	for _, set := range row.Publishing.ReplicaSets() {
		if _, err := optionalRegion(v, string(set.Region), "targetRegions"); err != nil {
			return err
		}
		if v.WitnessRegion(set.Region) {
			return errorf(gallery.ErrInvalid, "region %q has only a witness, which stores no images; use other regions", set.Region)
		}
		if _, err := gallery.Slots(set, values(v.Stores(set.Region))); err != nil {
			return err
		}
	}
	if old != nil {
		return row.CheckUpdate(old)
	}
	return nil
}

func needsApproval(v *state.View, sub gallery.SubscriptionID, name gallery.RegionName) bool {
	region := v.Region(name)
	access := v.RegionAccess(name, sub)
	return region != nil && region.Restricted && (access == nil || access.State != gallery.RegionAccessApproved)
}

// missingBytes sums the compressed sizes of the disks that have no complete replica in the region.
func missingBytes(v *state.View, row *gallery.ImageVersion, region gallery.RegionName) (bytes int64, complete bool) {
	complete = len(row.Disks) > 0
	here := func(r *gallery.Replica) bool { return r.Key.Region == region && r.Whole() }
	for _, d := range row.Disks {
		if disk := v.Disk(d.Disk); disk != nil && !slices.ContainsFunc(v.ReplicasOfDisk(d.Disk), here) {
			bytes += disk.CompressedSize()
			complete = false
		}
	}
	return bytes, complete
}

// basesIn names the bases in a region: readable versions that have the same encryption set, and so can share data.
// An upload shares data only within one store, which is that of the likeliest such version that it can write to.
func (s *Usage) basesIn(ctx context.Context, v *state.View, ref gallery.VersionRef, encryptionSet string,
	e *v1.RegionEstimate, manifests bases.Manifests, points sample.Sample) (names []string) {
	ctx = audit.Detached(ctx) // the caller did not ask for the candidates
	region, node := gallery.RegionName(e.Region), resource.CallerOf(ctx).Node
	var chosen gallery.StoreID
	choice := bases.Choice{State: v, Target: ref, Usable: func(base *gallery.ImageVersion, _ gallery.VersionDisk) bool {
		_, complete := missingBytes(v, base, region)
		if !complete || !strings.EqualFold(base.EncryptionSetID(gallery.LUNOS), encryptionSet) {
			return false
		}
		if store := uploadStoreBeside(v, base, region, node); e.Upload && (store == "" || store != cmp.Or(chosen, store)) {
			return false
		}
		return v.Withheld(base.Ref, state.Owner) == nil &&
			s.o.Access.Allowed(ctx, versionTypeOf(ref.ImageRef)+"/read", base.Scope(), base.Ref.String()) == nil
	}}
	found := choice.ForUpload(ctx, manifests, points)
	if e.Upload && len(found) > 0 {
		chosen = uploadStoreBeside(v, found[0].Version, region, node)
		found = choice.ForUpload(ctx, manifests, points)
	}
	for _, base := range found {
		names = append(names, base.Version.Ref.String())
	}
	return names
}

// uploadStoreBeside returns the store in which an upload through a node would share data with a version, if any.
func uploadStoreBeside(v *state.View, base *gallery.ImageVersion, region gallery.RegionName, node gallery.NodeID) gallery.StoreID {
	for _, d := range base.Disks {
		r := v.Replica(gallery.ReplicaKey{Disk: d.Disk, Region: region, Slot: gallery.FirstSlot(gallery.ClassStandard)})
		if r != nil && r.Whole() && takesUploads(v.Store(r.Store), node) {
			return r.Store
		}
	}
	return ""
}

// takesUploads reports whether a node can start an upload in a store. Older cluster versions do not record its nodes.
func takesUploads(s *gallery.Store, node gallery.NodeID) bool {
	return s != nil && s.State == gallery.StoreOK && !s.Draining &&
		(node == "" || len(s.Nodes) == 0 || slices.Contains(s.Nodes, node))
}

// estimateTimes sets the time of each region that a limit applies to. Each region reads from all sources at once,
// and the regions that are still receiving share the sources' outgoing limits equally.
func estimateTimes(v *state.View, sources []gallery.RegionName, regions []v1.RegionEstimate) {
	for i := range regions {
		e := &regions[i]
		if e.Upload || e.Bytes == 0 || len(sources) == 0 {
			continue
		}
		to := gallery.RegionName(e.Region)
		var links, outgoing, sentMeanwhile float64
		for _, from := range sources {
			out, _ := regionRates(v, from)
			outgoing += out
			links += min(out, limitRate(v, gallery.LimitKey{From: from, To: to}))
		}
		for _, other := range regions {
			if !other.Upload {
				sentMeanwhile += float64(min(other.Bytes, e.Bytes))
			}
		}
		_, incoming := regionRates(v, to)
		if seconds := max(float64(e.Bytes)/min(links, incoming), sentMeanwhile/outgoing); seconds > 0 {
			e.Seconds = &seconds
		}
	}
}

// regionRates combines the limits of a region and of its nodes.
func regionRates(v *state.View, region gallery.RegionName) (out, in float64) {
	nodes := v.Nodes(region)
	if len(nodes) == 0 {
		out, in = math.Inf(1), math.Inf(1)
	}
	for _, n := range nodes {
		out += limitRate(v, gallery.LimitKey{FromNode: n.ID})
		in = max(in, limitRate(v, gallery.LimitKey{ToNode: n.ID})) // one node receives a replica
	}
	return min(out, limitRate(v, gallery.LimitKey{From: region})), min(in, limitRate(v, gallery.LimitKey{To: region}))
}

// limitRate returns a limit in bytes per second, or infinity.
func limitRate(v *state.View, key gallery.LimitKey) float64 {
	if l := v.Limit(key); l != nil {
		return float64(l.Rate)
	}
	return math.Inf(1)
}
