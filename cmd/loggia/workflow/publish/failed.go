package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/gallery"
)

// This file replaces a failed import with a new version.

// FailedImport reports whether v is only what a failed import has left. A new version can take its place.
func FailedImport(v v1.Version) bool { return len(v.Disks) == 0 && hasFailedImport(v) }

func hasFailedImport(v v1.Version) bool {
	return slices.ContainsFunc(v.Imports, func(i v1.Import) bool { return i.Reason != "" })
}

// inheriting completes a request that replaces a failed import with those of its settings that the uploads and the early
// checks need. The cluster keeps the others. have may be any version, or nil.
func (r Request) inheriting(have *v1.Version, connected string) Request {
	if have == nil || !FailedImport(*have) {
		return r
	}
	v := &r.Version
	v.ReplacesImport = have.ETag
	v.EncryptionSet = cmp.Or(v.EncryptionSet, have.EncryptionSet)
	v.ReplicaCount = cmp.Or(v.ReplicaCount, have.ReplicaCount)
	v.StorageClass = cmp.Or(v.StorageClass, have.StorageClass)

	v.TargetRegions = slices.Clone(v.TargetRegions)
	if len(v.TargetRegions) == 0 && len(have.TargetRegions) > 0 {
		for _, t := range have.TargetRegions {
			v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: t.Name})
		}
		v.Location = cmp.Or(v.Location, homeAfter(*have, *v, connected), have.TargetRegions[0].Name)
		if targetIn(*v, v.Location).Name == "" {
			v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: v.Location})
		}
	}
	v.Location = cmp.Or(v.Location, homeAfter(*have, *v, connected))
	for i, t := range v.TargetRegions {
		was := targetIn(*have, t.Name)
		v.TargetRegions[i].ReplicaCount = cmp.Or(t.ReplicaCount, was.ReplicaCount)
		v.TargetRegions[i].StorageClass = cmp.Or(t.StorageClass, was.StorageClass)
		if r.liftsExclusion(*have) { // only a region's field can tell false from absent
			v.TargetRegions[i].ExcludeFromLatest = new(false)
		}
	}
	return r
}

// homeAfter chooses the home region among the targets of v, which replaces a failed import, or returns "". As for any
// new version, the connected region comes first: the earlier home may only be where the failed job was connected. An
// encrypted version keeps its home, which selects its keys.
func homeAfter(failed, v v1.Version, connected string) string {
	earlier := targetIn(v, failed.Location).Name
	if failed.Encrypted && earlier != "" {
		return earlier
	}
	return cmp.Or(targetIn(v, connected).Name, earlier)
}

// liftsExclusion reports whether r explicitly undoes a failed import's exclusion from latest.
func (r Request) liftsExclusion(failed v1.Version) bool {
	return r.ForLatest && failed.ExcludeFromLatest
}

// targetIn returns the entry of v for a region. It is empty if v does not target the region.
func targetIn(v v1.Version, region string) v1.TargetRegion {
	for _, t := range v.TargetRegions {
		if gallery.NormalizeRegion(t.Name) == gallery.NormalizeRegion(region) {
			return t
		}
	}
	return v1.TargetRegion{}
}

func cannotReplace(failed v1.Version, cause error) error {
	return fmt.Errorf("cannot replace the failed import of %s: %w", nameOf(failed), cause)
}

// checkReplaceable tells, before any data is sent, whether a new version can take the place of a failed import. It ignores
// the channels and locks that the caller may not list.
func (p Publisher) checkReplaceable(ctx context.Context, failed v1.Version) error {
	channels, err := p.Client.Channels(ctx, failed.Gallery, failed.Image)
	if err != nil && !errors.Is(err, gallery.ErrForbidden) {
		return err
	}
	for _, c := range channels.Value {
		if slices.ContainsFunc(c.Regions, func(r v1.ChannelRegion) bool { return r.Pending == failed.Name }) {
			return cannotReplace(failed, &gallery.Error{
				Kind:    gallery.ErrInUse,
				Message: "it is on channel " + c.Name + "; move or delete the channel first",
			})
		}
	}

	path := failed.ID + arm.LocksPath
	locks, err := client.ARMList[arm.ManagementLock](ctx, p.Client, client.ARMRequest{Path: path, APIVersion: arm.LockAPIVersion})
	if errors.Is(err, gallery.ErrForbidden) {
		return nil
	}
	for _, l := range locks {
		if strings.EqualFold(l.ID, path+"/"+l.Name) || string(l.Properties.Level) == string(gallery.LockReadOnly) {
			return cannotReplace(failed, &gallery.Error{
				Kind:    gallery.ErrLocked,
				Message: fmt.Sprintf("lock %q (%s) blocks this change; remove the lock and try again", l.Name, l.Properties.Level),
			})
		}
	}
	return err
}
