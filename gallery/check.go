package gallery

import (
	"time"

	"loggia/internal/digest"
)

// Check is the scrub status of a repository. Each scrub pass checks that every object exists with the expected size,
// then verifies the next range of packs, in ID order. A cycle is complete when the passes have covered all IDs.
type Check struct {
	Claim   uint64    `cbor:"1,keyasint,omitempty"` // lease epoch of the latest pass
	Began   time.Time `cbor:"2,keyasint,omitzero"`  // start of the latest pass, by the cluster clock
	Ended   time.Time `cbor:"3,keyasint,omitzero"`
	More    bool      `cbor:"4,keyasint,omitempty"` // the pass yielded to other work; the next is due immediately
	Failed  bool      `cbor:"5,keyasint,omitempty"` // the pass or a repair failed; see Message
	Message string    `cbor:"6,keyasint,omitempty"`

	Cursor    uint32    `cbor:"7,keyasint,omitempty"` // packs with an ID prefix below this are done in this cycle
	Round     time.Time `cbor:"8,keyasint,omitzero"`  // start of the current cycle
	Whole     time.Time `cbor:"9,keyasint,omitzero"`  // end of the last complete cycle
	Packs     int64     `cbor:"10,keyasint,omitempty"`
	ReadPacks int64     `cbor:"11,keyasint,omitempty"` // in the latest pass
	ReadBytes int64     `cbor:"12,keyasint,omitempty"`

	Found    CheckCounts `cbor:"13,keyasint,omitzero"`  // in the latest pass
	Repaired int64       `cbor:"14,keyasint,omitempty"` // replicas repaired by the latest pass
	// Damaged lists up to MaxDamaged corrupt objects that could not be repaired. Every pass rereads them, so they are
	// reported until they are repaired. Writers treat their content as absent.
	Damaged  []digest.Digest `cbor:"15,keyasint,omitempty"`
	LastBad  time.Time       `cbor:"16,keyasint,omitzero"`  // when a pass last found damage
	Repairs  int64           `cbor:"17,keyasint,omitempty"` // replicas repaired by all passes
	Finished int64           `cbor:"18,keyasint,omitempty"` // completed cycles
}

// MaxDamaged limits Check.Damaged.
const MaxDamaged = 64

// CheckCounts counts the findings of a scrub, by kind.
type CheckCounts struct {
	Lost      int64 `cbor:"1,keyasint,omitempty"`
	Damaged   int64 `cbor:"2,keyasint,omitempty"`
	Unindexed int64 `cbor:"3,keyasint,omitempty"`
	Unknown   int64 `cbor:"4,keyasint,omitempty"`
	Orphaned  int64 `cbor:"5,keyasint,omitempty"`
}

// Bad returns the number of findings that need a repair or an operator's attention.
func (c CheckCounts) Bad() int64 { return c.Lost + c.Damaged + c.Unindexed + c.Unknown }

// Add returns the sum of both.
func (c CheckCounts) Add(d CheckCounts) CheckCounts {
	return CheckCounts{c.Lost + d.Lost, c.Damaged + d.Damaged, c.Unindexed + d.Unindexed, c.Unknown + d.Unknown, c.Orphaned + d.Orphaned}
}
