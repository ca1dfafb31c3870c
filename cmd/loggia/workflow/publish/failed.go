package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/gallery"
	"loggia/internal/remedy"
)

// This file replaces a failed import with a new version.

// FailedImport reports whether v is only what a failed import has left. A new version can take its place.
func FailedImport(v v1.Version) bool { return len(v.Disks) == 0 && hasFailedImport(v) }

func hasFailedImport(v v1.Version) bool {
	return slices.ContainsFunc(v.Imports, func(i v1.Import) bool { return i.Reason != "" })
}

// discardFailedImport frees the name of pl.existing, if there is one, unless another job has retried it.
func (p Publisher) discardFailedImport(ctx context.Context, pl plan) error {
	failed := pl.existing
	if failed == nil {
		return nil
	}
	unchanged := client.Precondition{IfMatch: failed.ETag}
	err := p.Client.DiscardFailedImport(ctx, failed.Gallery, failed.Image, failed.Name, unchanged)
	if errors.Is(err, client.ErrOldNode) || errors.Is(err, gallery.ErrNotAllowed) { // the cluster is not upgraded yet
		if err = p.Client.DeleteVersion(ctx, failed.Gallery, failed.Image, failed.Name, unchanged); err == nil {
			p.warn("the failed import of " + nameOf(*failed) + " was deleted with any role assignments on it, " +
				"because the cluster runs an earlier release")
		}
	}
	if err != nil {
		return cannotReplace(*failed, err)
	}
	p.warnOfLostSettings(*failed, pl.version)
	return nil
}

func cannotReplace(failed v1.Version, cause error) error {
	return fmt.Errorf("cannot replace the failed import of %s: %w", nameOf(failed), cause)
}

// warnOfLostSettings warns if v is unencrypted or can become latest, unlike the failed import that it replaces.
func (p Publisher) warnOfLostSettings(failed, v v1.Version) {
	if failed.Encrypted && v.EncryptionSet == "" {
		p.warnf("%s is not encrypted, unlike the failed import that it replaces; that needs %s",
			v.Name, remedy.EncryptionSet)
	}
	if slices.ContainsFunc(v.TargetRegions, func(t v1.TargetRegion) bool {
		return excludedIn(failed, t.Name) && !excludedIn(v, t.Name)
	}) {
		p.warnf("%s can become latest, unlike the failed import that it replaces; "+
			"%s prevents that", v.Name, remedy.ExcludeFromLatest)
	}
}

func excludedIn(v v1.Version, region string) bool {
	for _, t := range v.TargetRegions {
		if gallery.NormalizeRegion(t.Name) == gallery.NormalizeRegion(region) && t.ExcludeFromLatest != nil {
			return *t.ExcludeFromLatest
		}
	}
	return v.ExcludeFromLatest
}

// checkReplaceable tells a dry run whether a channel or a lock would keep a failed import. It ignores those that the
// caller may not list.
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

// unusedNumber is the highest version number.
const unusedNumber = "2147483647.2147483647.2147483647"

// estimateNew calls estimate for the new version v. Older nodes refuse to estimate a version whose name a failed import
// holds, so it then asks for the same version under another number.
func estimateNew(v v1.Version, replaces bool, estimate func(v1.Version) (v1.Estimate, error)) (v1.Estimate, error) {
	result, err := estimate(v)
	if replaces && errors.Is(err, gallery.ErrConflict) {
		v.Name = unusedNumber
		return estimate(v)
	}
	return result, err
}
