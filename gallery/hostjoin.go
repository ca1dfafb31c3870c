package gallery

import (
	"cmp"
	"strings"
	"time"

	"loggia/internal/digest"
)

// Limits of the join tokens of hosts.
const (
	MaxHostJoinTokens = 1000 // in one subscription
	MaxHostJoinUses   = 100_000
)

// HostJoinToken lets machines add themselves as hosts, with its scope, labels, addresses and region.
type HostJoinToken struct {
	ID           TokenID           `cbor:"1,keyasint"`
	Hash         digest.Digest     `cbor:"2,keyasint"` // SHA-256 of the secret
	Subscription SubscriptionID    `cbor:"3,keyasint"`
	Scope        []HostScope       `cbor:"4,keyasint"`
	Labels       map[string]string `cbor:"5,keyasint,omitempty"`
	Addresses    []string          `cbor:"6,keyasint,omitempty"`
	Region       RegionName        `cbor:"16,keyasint,omitempty" since:"14"`
	Uses         int               `cbor:"7,keyasint"`
	Used         int               `cbor:"8,keyasint,omitempty"`
	Created      time.Time         `cbor:"9,keyasint,omitzero"`
	Expires      time.Time         `cbor:"10,keyasint"`
	// Generation is the cluster's. A restore ends the token, since it may have undone uses or a revocation.
	Generation uint64 `cbor:"11,keyasint,omitempty"`

	// The creator, whose rights each join uses. The fields are as in Creator.
	CreatedBy string          `cbor:"12,keyasint,omitempty"`
	Principal PrincipalID     `cbor:"13,keyasint,omitempty"`
	Groups    []PrincipalID   `cbor:"14,keyasint,omitempty"`
	Token     TokenID         `cbor:"15,keyasint,omitempty"`
	Login     LoginCredential `cbor:"17,keyasint,omitempty" since:"20"`
}

// Host returns the row of a host that joins with the token.
func (t *HostJoinToken) Host(name string, id HostID, credential HostCredential) *Host {
	return &Host{
		Ref:        HostRef{t.Subscription, name},
		ID:         id,
		Credential: credential,
		Scope:      t.Scope,
		Labels:     t.Labels,
		Addresses:  t.Addresses,
		Region:     t.Region,
	}
}

// Validate checks the rules that do not depend on other rows.
func (t *HostJoinToken) Validate() error {
	var f faults
	f.unless(t.Uses >= 1 && t.Uses <= MaxHostJoinUses, "uses", "must be 1 to %d", MaxHostJoinUses)
	f.unless(!t.Expires.IsZero(), "expires", "required")
	return cmp.Or(f.err(), t.Host("any", HostID(t.ID), HostCredential{t.ID, t.Hash}).Validate())
}

// FollowsOfScope returns what a host follows to get one channel of every image in its scope. The default channel is stable.
func FollowsOfScope(scope []string, channel string) (follows []string) {
	for _, entry := range scope {
		if !strings.Contains(entry, "/") {
			entry += "/*"
		}
		follows = append(follows, entry+"/"+cmp.Or(channel, "stable"))
	}
	return follows
}
