package gallery

import (
	"time"

	"loggia/internal/digest"
)

// JoinToken lets nodes of one region join. Only the hash of its secret is kept.
type JoinToken struct {
	ID      TokenID       `cbor:"1,keyasint"`
	Hash    digest.Digest `cbor:"2,keyasint,omitzero"` // SHA-256 of the secret
	Region  RegionName    `cbor:"3,keyasint"`
	Zone    string        `cbor:"4,keyasint,omitempty"`
	Seat    Seat          `cbor:"5,keyasint"`
	Created time.Time     `cbor:"6,keyasint,omitzero"`
	Expires time.Time     `cbor:"7,keyasint,omitzero"`
	Uses    int           `cbor:"8,keyasint"` // how many nodes may still join with it

	// A token from before cluster version 18 lacks these.
	Creator    *Creator      `cbor:"9,keyasint,omitempty" since:"18"`
	Generation uint64        `cbor:"10,keyasint,omitempty" since:"18"` // as in JoinTerms
	CA         digest.Digest `cbor:"11,keyasint,omitzero" since:"18"`  // SHA-256 of the PEM of the CA that the token pins
}

// JoinTerms has what ends a join token, whether it is for nodes or for hosts.
type JoinTerms struct {
	Created time.Time
	Expires time.Time
	UsedUp  bool
	// Generation is the cluster's, or 0 if it was not recorded. A restore ends the token, since it may have undone uses or a
	// revocation.
	Generation uint64
	Creator    *Creator // nil if it was not recorded
}

// Terms returns what ends the token.
func (t *JoinToken) Terms() JoinTerms {
	return JoinTerms{Created: t.Created, Expires: t.Expires, UsedUp: t.Uses < 1, Generation: t.Generation, Creator: t.Creator}
}

// Terms returns what ends the token.
func (t *HostJoinToken) Terms() JoinTerms {
	creator := &Creator{Name: t.CreatedBy, Principal: t.Principal, Groups: t.Groups, Token: t.Token, Login: t.Login}
	return JoinTerms{Created: t.Created, Expires: t.Expires, UsedUp: t.Used >= t.Uses, Generation: t.Generation, Creator: creator}
}
