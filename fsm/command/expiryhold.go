package command

import (
	"time"
	"unicode/utf8"

	"loggia/gallery"
	"loggia/internal/feature"
)

// The kinds that guard against a wrong clock and a rolled-back state.
const (
	KindExpiryHold      Kind = 420
	KindExpiryResume    Kind = 421
	KindRepositoryDoubt Kind = 422
)

// ExpiryHoldSince is the cluster version from which a hold is stored in the cluster row.
const ExpiryHoldSince = feature.ExpiryHold

func expiryHoldDefs() []Def {
	return from(ExpiryHoldSince,
		def[ExpiryHold, *ExpiryHold, noValue](KindExpiryHold, "expiry.hold"),
		def[ExpiryResume, *ExpiryResume, noValue](KindExpiryResume, "expiry.resume"),
		report[RepositoryDoubt, *RepositoryDoubt, noValue](KindRepositoryDoubt, "repository.doubt"))
}

// ExpiryHold sets a gallery.ExpiryHold. An existing hold keeps its reason.
type ExpiryHold struct {
	Reason gallery.HoldReason `cbor:"1,keyasint"`
	Detail string             `cbor:"2,keyasint,omitempty"`
}

// ExpiryResume releases the hold, if there is one, and sets the state's time. It is the only command that can move that
// time back. Deadlines that were set while the clock was wrong move back with it.
type ExpiryResume struct {
	Time time.Time `cbor:"1,keyasint"` // the leader's system time, which an operator has confirmed
}

// RepositoryDoubt reports that live index segments are missing from a store. Writers stop relying on the repository's
// index until a scrub has rebuilt it. Error: ErrNotFound.
type RepositoryDoubt struct {
	Repository gallery.RepositoryKey `cbor:"1,keyasint"`
}

func (*ExpiryHold) Kind() Kind      { return KindExpiryHold }
func (*ExpiryResume) Kind() Kind    { return KindExpiryResume }
func (*RepositoryDoubt) Kind() Kind { return KindRepositoryDoubt }

func (c *ExpiryHold) Check() error {
	if c.Reason != gallery.HoldClock && c.Reason != gallery.HoldOperator {
		return invalid("reason", "%.40q must be clock or operator", c.Reason)
	}
	if len(c.Detail) > gallery.MaxHoldDetail || !utf8.ValidString(c.Detail) {
		return invalid("reason", "must be UTF-8 text of at most %d bytes", gallery.MaxHoldDetail)
	}
	return nil
}

func (c *ExpiryResume) Check() error {
	if c.Time.Unix() <= 0 || c.Time.After(maxTime) {
		return invalid("time", "%s must be between the years 1970 and 9000", c.Time)
	}
	return nil
}

func (c *RepositoryDoubt) Check() error { return checkID("store", c.Repository.Store) }

func (*ExpiryHold) Action(Resolver) Action { return clusterTarget("expiry", "all").action("hold") }

func (*ExpiryResume) Action(Resolver) Action { return clusterTarget("expiry", "all").action("resume") }
