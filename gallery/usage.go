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

// Limits of a price table.
const (
	PriceUnit = 1_000_000 // prices are stored in millionths of the currency
	MaxPrice  = 1_000_000 * PriceUnit
	MaxPrices = 200
)

// PriceTable holds the operator's prices. An empty region matches any.
type PriceTable struct {
	Currency string         `cbor:"1,keyasint,omitempty"`
	Storage  []StoragePrice `cbor:"2,keyasint,omitempty"`
	Egress   []EgressPrice  `cbor:"3,keyasint,omitempty"`
}

// StoragePrice is the price of one replica per GiB and month.
type StoragePrice struct {
	Class  StorageClass `cbor:"1,keyasint"`
	Region RegionName   `cbor:"2,keyasint,omitempty"`
	Price  int64        `cbor:"3,keyasint"`
}

// EgressPrice is the price per GiB on a link between regions.
type EgressPrice struct {
	From  RegionName `cbor:"1,keyasint,omitempty"`
	To    RegionName `cbor:"2,keyasint,omitempty"`
	Price int64      `cbor:"3,keyasint"`
}

// StorageIn returns the most specific price of a class in a region.
func (t *PriceTable) StorageIn(region RegionName, class StorageClass) (price float64, found bool) {
	for _, r := range []RegionName{region, ""} {
		for _, p := range t.Storage {
			if p.Class == class && p.Region == r {
				return float64(p.Price) / PriceUnit, true
			}
		}
	}
	return 0, false
}

// EgressOn returns the most specific price of a link. A matching source wins over a matching destination.
func (t *PriceTable) EgressOn(from, to RegionName) (price float64, found bool) {
	for _, link := range [][2]RegionName{{from, to}, {from, ""}, {"", to}, {}} {
		for _, p := range t.Egress {
			if p.From == link[0] && p.To == link[1] {
				return float64(p.Price) / PriceUnit, true
			}
		}
	}
	return 0, false
}

// Validate checks the rules that need no other row.
func (t *PriceTable) Validate() error {
	if n := len(t.Storage) + len(t.Egress); n > MaxPrices {
		return invalid("prices", "%d prices: the limit is %d", n, MaxPrices)
	}
	var f faults
	f.text("currency", t.Currency, 16)
	seen := map[[3]string]bool{}
	entry := func(field, a, b string, price int64) {
		key := [3]string{field, a, b}
		f.unless(!seen[key], field, "%.64q, %.64q is listed twice", a, b)
		f.unless(price >= 0 && price <= MaxPrice, field, "a price must be 0 to %d", MaxPrice/PriceUnit)
		seen[key] = true
	}
	for _, p := range t.Storage {
		f.oneOf("storage.class", string(p.Class), string(StandardLRS), string(StandardZRS), string(PremiumLRS))
		entry("storage", string(p.Class), string(p.Region), p.Price)
	}
	for _, p := range t.Egress {
		f.unless(p.From == "" || p.From != p.To, "egress", "from and to are both %.64q; they must differ", p.From)
		entry("egress", string(p.From), string(p.To), p.Price)
	}
	return f.err()
}
