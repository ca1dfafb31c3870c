package gallery

import "time"

// RegionAccessState is the state of a subscription's request for a restricted region.
type RegionAccessState string

// The states of a request.
const (
	RegionAccessPending  RegionAccessState = "Pending"
	RegionAccessApproved RegionAccessState = "Approved"
	RegionAccessDenied   RegionAccessState = "Denied"
)

// RegionAccess is a subscription's request to store data in a restricted region.
type RegionAccess struct {
	Region       RegionName        `cbor:"1,keyasint"`
	Subscription SubscriptionID    `cbor:"2,keyasint"`
	State        RegionAccessState `cbor:"3,keyasint"`
	Reason       string            `cbor:"4,keyasint,omitempty"` // for the request or the decision
	Updated      time.Time         `cbor:"5,keyasint,omitzero"`
}

// Validate checks the rules that do not depend on other rows.
func (a *RegionAccess) Validate() error {
	var f faults
	f.region("region", a.Region)
	f.id("subscription", string(a.Subscription))
	f.oneOf("state", string(a.State), string(RegionAccessPending), string(RegionAccessApproved), string(RegionAccessDenied))
	f.text("reason", a.Reason, 1024)
	return f.err()
}
