package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// checkRegionalQuota refuses a new resource if the subscription is at its limit in the region.
func checkRegionalQuota(view *state.View, name gallery.QuotaName, sub gallery.SubscriptionID, at gallery.RegionName,
	resource, what string) error {
	limit, _ := view.QuotaLimit(name, sub, at)
	if view.QuotaUsed(name, sub, at) < limit {
		return nil
	}
	advice := ""
	if knows(view, feature.Admission) { // the text of older errors can be part of the state
		advice = "; delete some, or ask an operator to raise the quota " + string(name)
	}
	if name == gallery.QuotaVersions && view.QuotaUsed(name, sub, at) > int64(view.VersionsIn(sub, at)) {
		advice = ", including soft-deleted ones; purge some, or ask an operator to raise the quota " + string(name)
	}
	return fail(gallery.ErrQuota, resource, "a subscription has at most %d %s in region %q%s", limit, what, at, advice)
}

// checkDiskQuotas is the admission rule for new resources that hold disks.
func checkDiskQuotas(view *state.View, c command.UserCommand) error {
	switch c := c.(type) {
	case *command.VersionPut:
		if v := &c.Version; isNewVersion(view, v.Ref) && (v.Ref.Kind == gallery.ArtifactImage || knows(view, feature.WiderQuotas)) {
			return checkDiskSize(view, v.Ref.Subscription, v.Location, largestDiskSize(view, v.Disks))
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
		if err := checkDiskSize(view, s.Ref.Subscription, s.Location, size); err != nil {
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

// checkDiskSize enforces an operator's limit. The default limit is enforced where image files are read.
func checkDiskSize(view *state.View, sub gallery.SubscriptionID, at gallery.RegionName, size int64) error {
	if limit, overridden := view.QuotaLimit(gallery.QuotaDiskSize, sub, at); overridden && size > limit {
		return fail(gallery.ErrQuota, "", "the disk has %d bytes and the limit in region %q is %d; "+
			"use a smaller disk, or ask an operator to raise the quota DiskSize", size, at, limit)
	}
	return nil
}

func quotaPut(e *entry, c *command.QuotaPut) (*gallery.Quota, error) {
	switch k := c.Quota.Key; {
	case k.Subscription != "" && e.Subscription(k.Subscription) == nil:
		return nil, notFound("subscription", k.Subscription)
	case k.Region != "" && e.Region(k.Region) == nil:
		return nil, notFound("region", k.Region)
	case e.Quota(k) == nil && len(e.Quotas()) >= gallery.MaxQuotas:
		return nil, fail(gallery.ErrQuota, k.String(), "a cluster has at most %d quota overrides", gallery.MaxQuotas)
	}
	state.Put(e.Tx, &c.Quota)
	return &c.Quota, nil
}

func quotaRemove(e *entry, c *command.QuotaRemove) (*none, error) {
	row := e.Quota(c.Key)
	if row == nil {
		return nil, notFound("quota override", c.Key)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}
