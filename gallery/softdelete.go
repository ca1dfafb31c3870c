package gallery

import (
	"cmp"
	"encoding/json"
	"time"
)

// The retention of soft-deleted versions, in days.
const (
	DefaultSoftDeleteDays = 7
	MaxSoftDeleteDays     = 365
)

// SoftDeletePolicy keeps a gallery's deleted versions restorable. The JSON names are ARM's.
type SoftDeletePolicy struct {
	Enabled   bool `cbor:"1,keyasint,omitempty" json:"isSoftDeleteEnabled"`
	Days      int  `cbor:"2,keyasint,omitempty" json:"retentionPeriodInDays"` // 0: DefaultSoftDeleteDays
	GraceDays int  `cbor:"3,keyasint,omitempty" json:"gracePeriodInDays"`     // added to Days
}

// Retention returns how long a deleted version is kept.
func (p SoftDeletePolicy) Retention() time.Duration {
	return time.Duration(cmp.Or(p.Days, DefaultSoftDeleteDays)+p.GraceDays) * 24 * time.Hour
}

// SoftDeletePolicy returns the policy in effect. Before cluster version 10 it was stored only in the ARM body.
func (g *Gallery) SoftDeletePolicy() SoftDeletePolicy {
	if g.SoftDelete != nil {
		return *g.SoftDelete
	}
	var body struct {
		Properties struct{ SoftDeletePolicy SoftDeletePolicy }
	}
	_ = json.Unmarshal(g.Wire, &body) // no body means no policy
	return body.Properties.SoftDeletePolicy
}

func (f *faults) softDelete(p *SoftDeletePolicy) {
	f.unless(p == nil || min(p.Days, p.GraceDays) >= 0 && max(p.Days, p.GraceDays) <= MaxSoftDeleteDays,
		"properties.softDeletePolicy", "periods must be 0 to %d days", MaxSoftDeleteDays)
}

// DeletedVersion is a soft-deleted version. It cannot be read, but keeps its replicas until it expires.
type DeletedVersion struct {
	Version   ImageVersion `cbor:"1,keyasint"`
	Deleted   time.Time    `cbor:"2,keyasint"`
	DeletedBy string       `cbor:"3,keyasint,omitempty"`
	Expires   time.Time    `cbor:"4,keyasint"`
}
