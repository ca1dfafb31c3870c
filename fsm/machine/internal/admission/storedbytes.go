package admission

import (
	"cmp"
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// GuardStoredBytes runs before a command's handler and returns the check to run after it. The check fails if the command
// raised a subscription's stored bytes in a region above its quota there.
func GuardStoredBytes(view *state.View, c command.Command) func() error {
	var sub gallery.SubscriptionID
	var own gallery.UploadID
	switch c := c.(type) {
	case *command.VersionPut:
		sub = c.Version.Ref.Subscription
	case *command.SnapshotPut:
		sub = c.Snapshot.Ref.Subscription
	case *command.UploadComplete:
		if u := view.Upload(c.ID); u != nil {
			sub = view.SubscriptionOfUpload(u.Target)
			own = u.ID
		}
	}
	if sub == "" || !slices.ContainsFunc(view.Regions(), func(r *gallery.Region) bool { return StorageLimit(view, sub, r.Name) >= 0 }) {
		return func() error { return nil }
	}
	before := view.StoredBytes(sub)
	return func() error {
		after := view.StoredBytes(sub)
		for _, r := range view.Regions() {
			if limit := StorageLimit(view, sub, r.Name); limit >= 0 && after[r.Name] > max(limit, before[r.Name]) {
				return StorageExceeded(view, sub, r.Name, fmt.Sprintf("would store %d", after[r.Name]), own)
			}
		}
		return nil
	}
}

// StorageLimit returns the quota StoredBytes, or gallery.Unlimited.
func StorageLimit(view *state.View, sub gallery.SubscriptionID, at gallery.RegionName) int64 {
	limit, _ := view.QuotaLimit(gallery.QuotaStoredBytes, sub, at)
	return limit
}

// checkStorageLeft refuses to begin storing data for a target if the quota StoredBytes is used up.
func checkStorageLeft(view *state.View, sub gallery.SubscriptionID, at gallery.RegionName, target string) error {
	limit := StorageLimit(view, sub, at)
	if limit < 0 {
		return nil
	}
	if n := parseScope(target); n.depth == 8 && view.Snapshot(n.snapshot) != nil && view.Snapshot(n.snapshot).AwaitsUpload() {
		return nil // its pages are counted already
	}
	if used := view.StoredBytes(sub)[at]; used >= limit {
		return StorageExceeded(view, sub, at, fmt.Sprintf("stores %d", used), "")
	}
	return nil
}

// checkImportStorage is the admission rule for new resources that will download their disks.
func checkImportStorage(view *state.View, c command.UserCommand) error {
	switch c := c.(type) {
	case *command.VersionPut:
		if v := &c.Version; len(v.Imports) > 0 && view.Version(v.Ref) == nil {
			err := checkStorageLeft(view, v.Ref.Subscription, v.Location, "")
			for _, t := range v.Publishing.TargetRegions {
				err = cmp.Or(err, checkStorageLeft(view, v.Ref.Subscription, t.Region, ""))
			}
			return err
		}
	case *command.SnapshotPut:
		if s := &c.Snapshot; s.Import != nil && view.Snapshot(s.Ref) == nil {
			return checkStorageLeft(view, s.Ref.Subscription, s.Location, "")
		}
	}
	return nil
}

// StorageExceeded returns the error for an exceeded StoredBytes quota. It names the unfinished uploads other than own,
// since users cannot list them.
func StorageExceeded(view *state.View, sub gallery.SubscriptionID, at gallery.RegionName, usage string, own gallery.UploadID) error {
	held := slices.DeleteFunc(view.UnusedUploads(sub), func(u *gallery.Upload) bool {
		return u.Region != at || view.UploadBytes(u) == 0 || u.ID == own
	})
	slices.SortStableFunc(held, func(a, b *gallery.Upload) int { return cmp.Compare(view.UploadBytes(b), view.UploadBytes(a)) })
	uploads := ""
	if len(held) > 0 {
		uploads = "; the total includes " + apply.DescribeList(held, "unfinished upload", func(u *gallery.Upload) string {
			return fmt.Sprintf("%s (%d bytes)", u.ID, view.UploadBytes(u))
		})
	}
	return apply.Fail(gallery.ErrQuota, "", "the subscription %s bytes in region %q and the limit is %d; "+
		"delete and purge versions or snapshots, or ask an operator to raise the quota StoredBytes%s",
		usage, at, StorageLimit(view, sub, at), uploads)
}
