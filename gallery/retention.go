package gallery

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"
)

// RetentionPolicy says which versions of a definition are shrunk or deleted. A zero field turns its rule off.
type RetentionPolicy struct {
	Keep        int           `cbor:"1,keyasint,omitempty"` // the newest versions stay as they are; older ones shrink
	MaxVersions int           `cbor:"2,keyasint,omitempty"`
	MaxAge      time.Duration `cbor:"3,keyasint,omitempty"`
	KeepUsed    time.Duration `cbor:"4,keyasint,omitempty" since:"11"` // versions downloaded within this time stay as they are
	// KeepReleased is ordered by channel. It is a pointer so that policies stay comparable; see ReleasePeriods.
	KeepReleased *[]ReleasePeriod `cbor:"5,keyasint,omitempty" since:"20"`
}

// ReleasePeriod spares from deletion the versions that a channel has served within a period.
type ReleasePeriod struct {
	Channel ChannelName   `cbor:"1,keyasint"`
	Period  time.Duration `cbor:"2,keyasint"`
}

// ReleasePeriods returns the items of KeepReleased, which may be nil.
func (p RetentionPolicy) ReleasePeriods() []ReleasePeriod {
	if p.KeepReleased == nil {
		return nil
	}
	return *p.KeepReleased
}

// KeepsReleased reports whether the policy has a period for a channel.
func (p RetentionPolicy) KeepsReleased(channel ChannelName) bool {
	return slices.ContainsFunc(p.ReleasePeriods(), func(spared ReleasePeriod) bool { return spared.Channel == channel })
}

// The range of RetentionPolicy.MaxAge and KeepUsed, and of a ReleasePeriod.
const (
	MinRetentionAge = time.Hour
	MaxRetentionAge = 36500 * 24 * time.Hour
)

// Validate checks the policy.
func (p RetentionPolicy) Validate() error {
	var f faults
	f.unless(p.Keep >= 0 && p.Keep <= maxQuotaCount, "keep", "%d: must be 0 to %d", p.Keep, maxQuotaCount)
	f.unless(p.MaxVersions == 0 || p.MaxVersions >= p.Keep && p.MaxVersions <= maxQuotaCount,
		"maxVersions", "%d: must be 0, or between the number to keep (%d) and %d", p.MaxVersions, p.Keep, maxQuotaCount)
	f.unless(p.MaxAge == 0 || p.MaxAge >= MinRetentionAge && p.MaxAge <= MaxRetentionAge,
		"maxAgeSeconds", "%s: must be 0, or 1 hour to 100 years", p.MaxAge)
	f.unless(p.KeepUsed == 0 || p.KeepUsed >= MinRetentionAge && p.KeepUsed <= MaxRetentionAge,
		"keepUsedSeconds", "%s: must be 0, or 1 hour to 100 years", p.KeepUsed)
	periods := p.ReleasePeriods()
	f.unless(len(periods) <= MaxChannels, "keepReleasedSeconds", "has %d channels; the limit is %d", len(periods), MaxChannels)
	for _, spared := range periods[:min(len(periods), MaxChannels)] {
		_, err := ParseChannelName(string(spared.Channel))
		f.unless(err == nil, "keepReleasedSeconds", "%.80q is not the name of a channel, such as stable", spared.Channel)
		f.unless(spared.Period >= MinRetentionAge && spared.Period <= MaxRetentionAge,
			"keepReleasedSeconds", "%s: must be 1 hour to 100 years", spared.Period)
	}
	return f.err()
}

// RetentionAction is what a policy does with a version.
type RetentionAction string

// The actions.
const (
	RetentionKeep   RetentionAction = "keep"
	RetentionShrink RetentionAction = "shrink" // to the home region
	RetentionDelete RetentionAction = "delete"
)

// The retention of soft-deleted versions, in days.
const (
	DefaultSoftDeleteDays = 7
	MaxSoftDeleteDays     = 365
	// WithdrawalDays is the shortest retention of a version whose deletion a takeover has repeated.
	WithdrawalDays = 30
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
