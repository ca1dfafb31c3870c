package gallery

import (
	"slices"
	"time"
)

// UsageHistory is how long usage records are kept.
const UsageHistory = 400 * 24 * time.Hour

// UsageRecord says which replicas a version had until they changed. It starts where the version's previous record ends,
// or at Created. A large record is split into parts that differ only in Sets and Writes.
type UsageRecord struct {
	Version  VersionRef     `cbor:"1,keyasint"`
	Created  time.Time      `cbor:"2,keyasint"` // tells apart versions that reused a name
	Index    uint64         `cbor:"3,keyasint"` // of the log entry that ended it
	Part     int            `cbor:"4,keyasint,omitempty"`
	Until    time.Time      `cbor:"5,keyasint"`
	Home     RegionName     `cbor:"6,keyasint"`
	Occupied int64          `cbor:"7,keyasint,omitempty"` // guest bytes of all disks, without holes
	Sets     []TargetRegion `cbor:"8,keyasint,omitempty"` // one per region and storage class; only in part 0
	Writes   []ReplicaWrite `cbor:"9,keyasint,omitempty"`
}

// ReplicaWrite is what creating a replica took after deduplication and compression.
type ReplicaWrite struct {
	Replica  ReplicaKey `cbor:"1,keyasint"`
	Finished time.Time  `cbor:"2,keyasint"`
	Stored   int64      `cbor:"3,keyasint,omitempty"` // bytes added to the store
	Sent     int64      `cbor:"4,keyasint,omitempty"` // bytes received from other regions
}

// BilledSets returns the replica sets with only their region, class and count.
func (p *PublishingProfile) BilledSets() []TargetRegion {
	sets := p.ReplicaSets()
	for i, s := range sets {
		sets[i] = TargetRegion{Region: s.Region, StorageClass: s.StorageClass, ReplicaCount: s.ReplicaCount}
	}
	return sets
}

// In reports whether the replica belongs to one of the sets.
func (k ReplicaKey) In(sets []TargetRegion) bool {
	return slices.ContainsFunc(sets, func(s TargetRegion) bool {
		return s.Region == k.Region && slices.Contains(SlotNumbers(s.StorageClass, s.ReplicaCount), k.Slot)
	})
}
