package state

import (
	"slices"
	"strings"

	"loggia/gallery"
)

// StoredBytes returns, for each region, the bytes that count against a subscription's StoredBytes quota: the replicas
// that its versions, soft-deleted versions and snapshots request, its page uploads, and the uploads whose disks nothing
// uses yet. It reads all rows of the subscription, so apply calls it only if the quota is set.
func (v *View) StoredBytes(sub gallery.SubscriptionID) map[gallery.RegionName]int64 {
	type replicaSet struct {
		disk   gallery.DiskID
		region gallery.RegionName
		class  gallery.StorageClass
	}
	replicas := map[replicaSet]int{} // resources that share a disk share its replicas
	request := func(disk gallery.DiskID, targets ...gallery.TargetRegion) {
		for _, t := range targets {
			set := replicaSet{disk, t.Region, t.StorageClass}
			replicas[set] = max(replicas[set], len(gallery.SlotNumbers(t.StorageClass, t.ReplicaCount)))
		}
	}
	total := map[gallery.RegionName]int64{}
	add := func(at gallery.RegionName, n int64) { total[at] = min(total[at]+n, 1<<62) }

	importing := map[string][]gallery.TargetRegion{} // by folded id
	for _, row := range v.versionsAndDeleted(sub) {
		targets := row.Publishing.ReplicaSets()
		for _, d := range row.Disks {
			request(d.Disk, targets...)
		}
		if row.Importing() {
			importing[gallery.FoldScope(row.Scope())] = targets
		}
	}
	staged := map[string]int64{} // by folded id: the size of a page upload, which also covers its import
	for _, row := range v.SnapshotsOfSubscription(sub) {
		for _, d := range row.Disks() {
			request(d.Disk, row.Target())
		}
		if row.AwaitsUpload() {
			add(row.Location, row.Staging.Size)
			staged[gallery.FoldScope(row.Scope())] = row.Staging.Size
		}
	}
	for _, u := range v.UnusedUploads(sub) {
		target := gallery.FoldScope(u.Target)
		if targets := importing[target]; targets != nil && u.Disk != "" {
			request(u.Disk, targets...)
			continue
		}
		held := v.UploadBytes(u)
		covered := min(held, staged[target])
		staged[target] -= covered
		add(u.Region, held-covered)
	}
	for set, n := range replicas {
		if d := v.Disk(set.disk); d != nil {
			add(set.region, int64(n)*d.CompressedSize())
		}
	}
	return total
}

// UnusedUploads returns the uploads of a subscription that are open, or whose disk no version or snapshot uses.
func (v *View) UnusedUploads(sub gallery.SubscriptionID) []*gallery.Upload {
	return slices.DeleteFunc(v.Uploads(), func(u *gallery.Upload) bool {
		if v.SubscriptionOfUpload(u.Target) != sub {
			return true
		}
		return u.State != gallery.UploadOpen && (v.Disk(u.Disk) == nil || v.Referred(u.Disk))
	})
}

// UploadBytes returns the size of an unused upload's disk, or its reservation if it has no disk yet.
func (v *View) UploadBytes(u *gallery.Upload) int64 {
	if d := v.Disk(u.Disk); d != nil {
		return d.CompressedSize()
	}
	return u.Reserved
}

// SubscriptionOfUpload returns the subscription of an upload's target. An upload without one is for the default subscription.
func (v *View) SubscriptionOfUpload(target string) gallery.SubscriptionID {
	if rest, ok := strings.CutPrefix(gallery.FoldScope(target), "/subscriptions/"); ok {
		id, _, _ := strings.Cut(rest, "/")
		return gallery.SubscriptionID(id)
	}
	if c := v.Cluster(); c != nil {
		return c.Subscription
	}
	return ""
}
