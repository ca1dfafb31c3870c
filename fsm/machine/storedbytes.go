package machine

import (
	"cmp"
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// guardStoredBytes runs before a command's handler and returns the check to run after it. The check fails if the command
// raised a subscription's stored bytes in a region above its quota there.
func (e *entry) guardStoredBytes(c command.Command) func() error {
	var sub gallery.SubscriptionID
	var own gallery.UploadID
	switch c := c.(type) {
	case *command.VersionPut:
		sub = c.Version.Ref.Subscription
	case *command.SnapshotPut:
		sub = c.Snapshot.Ref.Subscription
	case *command.UploadComplete:
		if u := e.Upload(c.ID); u != nil {
			sub, own = e.SubscriptionOfUpload(u.Target), u.ID
		}
	}
	if sub == "" || !slices.ContainsFunc(e.Regions(), func(r *gallery.Region) bool { return e.storageLimit(sub, r.Name) >= 0 }) {
		return func() error { return nil }
	}
	before := e.StoredBytes(sub)
	return func() error {
		after := e.StoredBytes(sub)
		for _, r := range e.Regions() {
			if limit := e.storageLimit(sub, r.Name); limit >= 0 && after[r.Name] > max(limit, before[r.Name]) {
				return e.storageExceeded(sub, r.Name, fmt.Sprintf("would store %d", after[r.Name]), own)
			}
		}
		return nil
	}
}

// storageLimit returns the quota StoredBytes, or gallery.Unlimited.
func (e *entry) storageLimit(sub gallery.SubscriptionID, at gallery.RegionName) int64 {
	limit, _ := e.QuotaLimit(gallery.QuotaStoredBytes, sub, at)
	return limit
}

// checkStorageLeft refuses to begin storing data for a target if the quota StoredBytes is used up.
func (e *entry) checkStorageLeft(sub gallery.SubscriptionID, at gallery.RegionName, target string) error {
	limit := e.storageLimit(sub, at)
	if limit < 0 {
		return nil
	}
	if n := parseScope(target); n.depth == 8 && e.Snapshot(n.snapshot) != nil && e.Snapshot(n.snapshot).AwaitsUpload() {
		return nil // its pages are counted already
	}
	if used := e.StoredBytes(sub)[at]; used >= limit {
		return e.storageExceeded(sub, at, fmt.Sprintf("stores %d", used), "")
	}
	return nil
}

// checkImportStorage is the admission rule for new resources that will download their disks.
func checkImportStorage(e *entry, c command.Command) error {
	switch c := c.(type) {
	case *command.VersionPut:
		if v := &c.Version; len(v.Imports) > 0 && e.Version(v.Ref) == nil {
			err := e.checkStorageLeft(v.Ref.Subscription, v.Location, "")
			for _, t := range v.Publishing.TargetRegions {
				err = cmp.Or(err, e.checkStorageLeft(v.Ref.Subscription, t.Region, ""))
			}
			return err
		}
	case *command.SnapshotPut:
		if s := &c.Snapshot; s.Import != nil && e.Snapshot(s.Ref) == nil {
			return e.checkStorageLeft(s.Ref.Subscription, s.Location, "")
		}
	}
	return nil
}

// storageExceeded is the refusal by the quota StoredBytes. It names the unfinished uploads other than own, which no list shows.
func (e *entry) storageExceeded(sub gallery.SubscriptionID, at gallery.RegionName, usage string, own gallery.UploadID) error {
	held := slices.DeleteFunc(e.UnusedUploads(sub), func(u *gallery.Upload) bool {
		return u.Region != at || e.UploadBytes(u) == 0 || u.ID == own
	})
	slices.SortStableFunc(held, func(a, b *gallery.Upload) int { return cmp.Compare(e.UploadBytes(b), e.UploadBytes(a)) })
	uploads := ""
	if len(held) > 0 {
		uploads = "; the total includes " + some(held, "unfinished upload", func(u *gallery.Upload) string {
			return fmt.Sprintf("%s (%d bytes)", u.ID, e.UploadBytes(u))
		})
	}
	return fail(gallery.ErrQuota, "", "the subscription %s bytes in region %q and the limit is %d; "+
		"delete and purge versions or snapshots, or ask an operator to raise the quota StoredBytes%s",
		usage, at, e.storageLimit(sub, at), uploads)
}

func uploadReserve(e *entry, c *command.UploadReserve) (*gallery.Upload, error) {
	u, err := e.openUpload(c.ID, c.Epoch)
	if err != nil {
		return nil, err
	}
	sub := e.SubscriptionOfUpload(u.Target)
	before := e.StoredBytes(sub)[u.Region]
	wanted := *u
	wanted.Reserved = max(u.Reserved, c.Need, c.Want)
	state.Put(e.Tx, &wanted)
	granted, after := wanted, e.StoredBytes(sub)[u.Region]
	if limit := e.storageLimit(sub, u.Region); limit >= 0 {
		granted.Reserved -= max(after-max(limit, before), 0) // what is held already stays
	}
	if granted.Reserved < c.Need {
		return nil, e.storageExceeded(sub, u.Region, fmt.Sprintf("would store at least %d", after-wanted.Reserved+c.Need), u.ID)
	}
	state.Put(e.Tx, &granted)
	return &granted, nil
}
