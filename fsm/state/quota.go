package state

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

var quotas = &table[gallery.Quota]{name: "quota", key: func(q *gallery.Quota) []byte { return quotaKey(q.Key) }}

func quotaKey(k gallery.QuotaKey) []byte {
	return key(string(k.Name), string(k.Subscription), string(k.Region))
}

// Quota returns one override.
func (v *View) Quota(k gallery.QuotaKey) *gallery.Quota { return find(v, quotas, quotaKey(k)) }

// Quotas returns all overrides.
func (v *View) Quotas() []*gallery.Quota { return list(v, quotas, "id", nil) }

// QuotaLimit returns the limit in effect. An override for the subscription wins over one for the region.
func (v *View) QuotaLimit(name gallery.QuotaName, sub gallery.SubscriptionID, at gallery.RegionName) (limit int64, overridden bool) {
	for _, k := range []gallery.QuotaKey{{Subscription: sub, Region: at}, {Subscription: sub}, {Region: at}, {}} {
		k.Name = name
		if q := v.Quota(k); q != nil {
			return q.Limit, true
		}
	}
	t, _ := gallery.FindQuotaType(string(name)) // callers pass constants
	return t.Default, false
}

// QuotaUsed returns the current value of a quota. Resources count in their home region, and bytes where they are stored.
func (v *View) QuotaUsed(name gallery.QuotaName, sub gallery.SubscriptionID, at gallery.RegionName) int64 {
	switch name {
	case gallery.QuotaGalleries:
		return int64(v.GalleriesIn(sub, at))
	case gallery.QuotaDefinitions:
		return int64(v.DefinitionsIn(sub, at))
	case gallery.QuotaVersions:
		n := v.VersionsIn(sub, at)
		if c := v.Cluster(); c != nil && c.Version >= feature.WiderQuotas {
			n += v.rowsIn(key(tallyDeletedHomes, sub), at)
		}
		return int64(n)
	case gallery.QuotaStoredBytes:
		return v.StoredBytes(sub)[at]
	case gallery.QuotaHosts:
		return int64(v.HostCount(sub))
	case gallery.QuotaDiskSize:
		return v.largestDisk(sub, at)
	}
	return int64(v.rowsIn(quotaTallyKey(name, sub), at))
}

func quotaTallyKey(name gallery.QuotaName, sub gallery.SubscriptionID) []byte {
	return key(tallyQuota, string(name), string(sub))
}

func (v *View) largestDisk(sub gallery.SubscriptionID, at gallery.RegionName) (size int64) {
	include := func(disks []gallery.VersionDisk) {
		for _, d := range disks {
			size = max(size, d.SizeBytes)
		}
	}
	for _, row := range v.versionsAndDeleted(sub) {
		if row.Location == at {
			include(row.Disks)
		}
	}
	for _, row := range v.SnapshotsOfSubscription(sub) {
		if row.Location == at {
			include(row.Disks())
		}
	}
	return size
}
