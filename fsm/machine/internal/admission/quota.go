package admission

import (
	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// CheckQuota refuses a command that would create one resource too many. Updates are never refused. Bounds within a single
// resource, such as the secrets of a principal, belong to its handler.
func CheckQuota(view *state.View, c command.UserCommand) error {
	switch c := c.(type) {
	case *command.GalleryPut:
		g := &c.Gallery
		if apply.Knows(view, feature.Tenancy) && view.Gallery(g.Ref) == nil {
			return checkRegionalQuota(view, gallery.QuotaGalleries, g.Ref.Subscription, g.Location, g.Ref.String(), "galleries")
		}
	case *command.ImagePut:
		return checkDefinitionQuota(view, c.Image.Ref, c.Image.Location)
	case *command.VersionPut:
		return checkVersionQuota(view, c.Version.Ref, c.Version.Location)
	case *command.SnapshotPut:
		if ref := c.Snapshot.Ref; view.Snapshot(ref) == nil && view.SnapshotsIn(ref.GroupRef) >= gallery.MaxSnapshots {
			return apply.Fail(gallery.ErrQuota, ref.String(), "a resource group holds at most %d snapshots", gallery.MaxSnapshots)
		}
	case *command.GroupPut:
		if ref := c.Group.Ref; view.Group(ref) == nil && len(view.Groups(ref.Subscription)) >= gallery.MaxResourceGroups {
			return apply.Fail(gallery.ErrQuota, ref.String(), "a subscription holds at most %d resource groups", gallery.MaxResourceGroups)
		}
	case *command.RolePut:
		if view.Role(c.Role.ID) == nil && len(view.Roles(c.Role.Tenant)) >= gallery.MaxRoles {
			return apply.Fail(gallery.ErrQuota, string(c.Role.ID), "a tenant can have at most %d custom roles", gallery.MaxRoles)
		}
	case *command.AssignmentPut:
		return checkAssignmentQuota(view, &c.Assignment)
	case *command.IssuerPut:
		if view.Issuer(c.Issuer.ID) == nil && len(view.Issuers()) >= gallery.MaxIssuers {
			return apply.Fail(gallery.ErrQuota, string(c.Issuer.ID), "at most %d issuers", gallery.MaxIssuers)
		}
	case *command.SigningKeyPut:
		if view.SigningKey(c.Key.ID) == nil && len(view.SigningKeys()) >= gallery.MaxSigningKeys {
			return apply.Fail(gallery.ErrQuota, c.Key.ID, "at most %d signing keys", gallery.MaxSigningKeys)
		}
	case *command.LimitPut:
		if view.Limit(c.Limit.Key) == nil && len(view.Limits()) >= gallery.MaxLimits {
			return apply.Fail(gallery.ErrLimit, c.Limit.Key.String(), "a cluster has at most %d limits", gallery.MaxLimits)
		}
	case *command.DistancePut:
		if view.Distance(c.Distance.Pair) == nil && len(view.Distances()) >= gallery.MaxDistances {
			return apply.Fail(gallery.ErrLimit, c.Distance.Pair.String(), "a cluster has at most %d distances", gallery.MaxDistances)
		}
	}
	return nil
}

func checkDefinitionQuota(view *state.View, ref gallery.ImageRef, home gallery.RegionName) error {
	g := view.Gallery(ref.GalleryRef)
	if !apply.Knows(view, feature.Tenancy) || g == nil || view.Image(ref) != nil {
		return nil
	}
	ref.GalleryRef = g.Ref // the stored spelling
	return checkRegionalQuota(view, gallery.QuotaDefinitions, ref.Subscription, home, ref.String(), "definitions")
}

// isNewVersion reports whether a write would add to the counts. From cluster version 11 on, a soft-deleted version is counted already.
func isNewVersion(view *state.View, ref gallery.VersionRef) bool {
	return view.Version(ref) == nil && (!apply.Knows(view, feature.WiderQuotas) || view.DeletedVersion(ref) == nil)
}

func checkVersionQuota(view *state.View, ref gallery.VersionRef, home gallery.RegionName) error {
	if !apply.Knows(view, feature.Tenancy) || !isNewVersion(view, ref) {
		return nil
	}
	if ref.Kind == gallery.ArtifactApplication {
		live := len(view.Versions(ref.ImageRef))
		if live >= gallery.MaxAppVersions {
			return apply.Fail(gallery.ErrQuota, ref.String(), "an application has at most %d versions", gallery.MaxAppVersions)
		}
		if apply.Knows(view, feature.WiderQuotas) && live+len(view.DeletedVersionsOfImage(ref.ImageRef)) >= gallery.MaxAppVersions {
			return apply.Fail(gallery.ErrQuota, ref.String(),
				"an application has at most %d versions, including soft-deleted ones; purge some", gallery.MaxAppVersions)
		}
	}
	return checkRegionalQuota(view, gallery.QuotaVersions, ref.Subscription, home, ref.String(), "versions")
}

func checkAssignmentQuota(view *state.View, a *gallery.RoleAssignment) error {
	if view.Assignment(a.Scope, a.ID) != nil || view.AssignmentOf(a.Principal, a.Role, a.Scope) != nil {
		return nil // an update, or a duplicate that the handler reports as such
	}
	scope := gallery.RootScope
	if sub, ok := apply.SubscriptionOf(a.Scope); ok {
		scope = sub.Scope()
	}
	if len(view.AssignmentsUnder(scope)) >= gallery.MaxAssignments {
		return apply.Fail(gallery.ErrQuota, string(a.ID), "at most %d role assignments in %s", gallery.MaxAssignments, scope)
	}
	return nil
}

// checkRegionalQuota refuses a new resource if the subscription is at its limit in the region.
func checkRegionalQuota(view *state.View, name gallery.QuotaName, sub gallery.SubscriptionID, at gallery.RegionName,
	resource, what string) error {
	limit, _ := view.QuotaLimit(name, sub, at)
	if view.QuotaUsed(name, sub, at) < limit {
		return nil
	}
	advice := ""
	if apply.Knows(view, feature.Admission) { // the text of older errors can be part of the state
		advice = "; delete some, or ask an operator to raise the quota " + string(name)
	}
	if name == gallery.QuotaVersions && view.QuotaUsed(name, sub, at) > int64(view.VersionsIn(sub, at)) {
		advice = ", including soft-deleted ones; purge some, or ask an operator to raise the quota " + string(name)
	}
	return apply.Fail(gallery.ErrQuota, resource, "a subscription has at most %d %s in region %q%s", limit, what, at, advice)
}

// checkDiskQuotas is the admission rule for new resources that hold disks.
func checkDiskQuotas(view *state.View, c command.UserCommand) error {
	switch c := c.(type) {
	case *command.VersionPut:
		if v := &c.Version; isNewVersion(view, v.Ref) && (v.Ref.Kind == gallery.ArtifactImage || apply.Knows(view, feature.WiderQuotas)) {
			return CheckDiskSize(view, v.Ref.Subscription, v.Location, largestDiskSize(view, v.Disks))
		}
	case *command.SnapshotPut:
		s := &c.Snapshot
		if view.Snapshot(s.Ref) != nil {
			return nil
		}
		size := largestDiskSize(view, s.Disks())
		if s.Staging != nil {
			size = s.Staging.Size
		}
		if err := CheckDiskSize(view, s.Ref.Subscription, s.Location, size); err != nil {
			return err
		}
		return checkRegionalQuota(view, s.Ref.Kind.Quota(), s.Ref.Subscription, s.Location, s.Ref.String(), s.Ref.Kind.Noun()+"s")
	}
	return nil
}

func largestDiskSize(view *state.View, disks []gallery.VersionDisk) (size int64) {
	for _, d := range disks {
		if row := view.Disk(d.Disk); row != nil {
			size = max(size, row.Size)
		}
	}
	return size
}

// CheckDiskSize enforces an operator's limit. The default limit is enforced where image files are read.
func CheckDiskSize(view *state.View, sub gallery.SubscriptionID, at gallery.RegionName, size int64) error {
	if limit, overridden := view.QuotaLimit(gallery.QuotaDiskSize, sub, at); overridden && size > limit {
		return apply.Fail(gallery.ErrQuota, "", "the disk has %d bytes and the limit in region %q is %d; "+
			"use a smaller disk, or ask an operator to raise the quota DiskSize", size, at, limit)
	}
	return nil
}

func quotaPut(e *apply.Entry, c *command.QuotaPut) (*gallery.Quota, error) {
	switch k := c.Quota.Key; {
	case k.Subscription != "" && e.Subscription(k.Subscription) == nil:
		return nil, apply.NotFound("subscription", k.Subscription)
	case k.Region != "" && e.Region(k.Region) == nil:
		return nil, apply.NotFound("region", k.Region)
	case e.Quota(k) == nil && len(e.Quotas()) >= gallery.MaxQuotas:
		return nil, apply.Fail(gallery.ErrQuota, k.String(), "a cluster has at most %d quota overrides", gallery.MaxQuotas)
	}
	state.Put(e.Tx, &c.Quota)
	return &c.Quota, nil
}

func quotaRemove(e *apply.Entry, c *command.QuotaRemove) (*apply.None, error) {
	row := e.Quota(c.Key)
	if row == nil {
		return nil, apply.NotFound("quota override", c.Key)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}
