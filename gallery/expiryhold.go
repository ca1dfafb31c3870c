package gallery

import "time"

// HoldReason specifies why expiry is held.
type HoldReason string

// The reasons for an ExpiryHold.
const (
	HoldRecovery HoldReason = "recovery" // the state may lack locks and policy changes that were acknowledged
	HoldClock    HoldReason = "clock"    // the leader's clock jumped forward, and no other voter confirmed it
	HoldOperator HoldReason = "operator"
)

// MaxHoldDetail limits ExpiryHold.Detail, in bytes.
const MaxHoldDetail = 256

// ExpiryHold stops every deletion that the cluster starts by itself: retention policies and the expiry of soft-deleted
// versions, uploads, activity events and usage records. Only an operator releases it.
type ExpiryHold struct {
	Reason HoldReason `cbor:"1,keyasint"`
	Detail string     `cbor:"2,keyasint,omitempty"`
	Since  time.Time  `cbor:"3,keyasint,omitzero"`
}
