package gallery

import (
	"cmp"
	"strings"
)

// QuotaName identifies a limit that applies per subscription and region.
type QuotaName string

// The quotas.
const (
	QuotaGalleries   QuotaName = "Galleries"
	QuotaDefinitions QuotaName = "GalleryImages"
	QuotaVersions    QuotaName = "GalleryImageVersions"
	QuotaSnapshots   QuotaName = "Snapshots"
	QuotaDisks       QuotaName = "Disks"
	QuotaImages      QuotaName = "Images"
	QuotaDiskSize    QuotaName = "DiskSize"    // bytes of one disk or application package
	QuotaStoredBytes QuotaName = "StoredBytes" // compressed bytes of all replicas and unfinished uploads
	QuotaHosts       QuotaName = "Hosts"       // of all regions together
)

// Unlimited is the default of a quota that applies only where an operator sets it.
const Unlimited = -1

// InBytes reports whether the quota limits bytes rather than a number of resources.
func (n QuotaName) InBytes() bool { return n == QuotaDiskSize || n == QuotaStoredBytes }

// QuotaType describes a quota.
type QuotaType struct {
	Name         QuotaName
	Display      string
	Default, Max int64
}

// Limits of the quotas themselves.
const (
	MaxQuotas      = 10000 // overrides in a cluster
	maxQuotaCount  = 1_000_000
	maxStoredBytes = 1 << 53 // exact in JSON
)

// QuotaTypes lists all quotas in display order.
func QuotaTypes() []QuotaType {
	return []QuotaType{
		{QuotaGalleries, "Galleries", MaxGalleries, maxQuotaCount},
		{QuotaDefinitions, "Image and application definitions", MaxDefinitions, maxQuotaCount},
		{QuotaVersions, "Image and application versions", MaxVersions, maxQuotaCount},
		{QuotaSnapshots, "Snapshots", MaxSnapshots, maxQuotaCount},
		{QuotaDisks, "Managed disks", MaxSnapshots, maxQuotaCount},
		{QuotaImages, "Managed images", MaxSnapshots, maxQuotaCount},
		{QuotaDiskSize, "Largest disk", MaxDiskSize, MaxDiskSize},
		{QuotaStoredBytes, "Stored bytes", Unlimited, maxStoredBytes},
		{QuotaHosts, "Hosts, in all regions together", MaxHostsPerSubscription, maxQuotaCount},
	}
}

// FindQuotaType looks up a quota by name, ignoring case.
func FindQuotaType(name string) (QuotaType, error) {
	var names []string
	for _, t := range QuotaTypes() {
		if strings.EqualFold(string(t.Name), name) {
			return t, nil
		}
		names = append(names, string(t.Name))
	}
	return QuotaType{}, invalid("name", "%.64q: must be one of %s", name, strings.Join(names, ", "))
}

// Quota returns the quota that counts resources of this kind.
func (k SnapshotKind) Quota() QuotaName {
	switch k {
	case ManagedDisk:
		return QuotaDisks
	case ManagedImage:
		return QuotaImages
	}
	return QuotaSnapshots
}

// QuotaKey says where an override applies. An empty subscription or region matches each one.
type QuotaKey struct {
	Name         QuotaName      `cbor:"1,keyasint"`
	Subscription SubscriptionID `cbor:"2,keyasint,omitempty"`
	Region       RegionName     `cbor:"3,keyasint,omitempty"`
}

// String returns NAME.SUBSCRIPTION.REGION.
func (k QuotaKey) String() string {
	return string(k.Name) + "." + cmp.Or(string(k.Subscription), "all") + "." + cmp.Or(string(k.Region), "all")
}

// Quota is an operator's override of a default limit.
type Quota struct {
	Key   QuotaKey `cbor:"1,keyasint"`
	Limit int64    `cbor:"2,keyasint"`
}

// Validate checks the rules that need no other row.
func (q *Quota) Validate() error {
	t, err := FindQuotaType(string(q.Key.Name))
	if err != nil {
		return err
	}
	var f faults
	f.oneOf("name", string(q.Key.Name), string(t.Name))
	f.unless(q.Limit >= 0 && q.Limit <= t.Max, "limit", "%d: must be 0 to %d", q.Limit, t.Max)
	if q.Key.Subscription != "" {
		f.id("subscription", string(q.Key.Subscription))
	}
	if q.Key.Region != "" {
		f.region("region", q.Key.Region)
		f.unless(q.Key.Name != QuotaHosts, "region", "%s: the quota Hosts counts all regions together; leave the region out", q.Key.Region)
	}
	return f.err()
}
