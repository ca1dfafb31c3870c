package gallery

import (
	"time"

	"loggia/internal/digest"
)

// Cluster is the single row that identifies the cluster.
type Cluster struct {
	ID           ClusterID      `cbor:"1,keyasint"`
	Tenant       TenantID       `cbor:"2,keyasint"` // the default tenant
	Subscription SubscriptionID `cbor:"3,keyasint"` // the default subscription
	CACert       []byte         `cbor:"4,keyasint"` // PEM
	CAKey        []byte         `cbor:"5,keyasint"` // encrypted with the cluster secret
	Generation   uint64         `cbor:"6,keyasint"` // incremented by every recovery (C8)
	Version      uint32         `cbor:"7,keyasint"` // supported by every member (M4); never decreases
	Created      time.Time      `cbor:"8,keyasint,omitzero"`
	Bootstrapped time.Time      `cbor:"9,keyasint,omitzero" since:"2"` // when the first owner was created, or zero
	// CollectionOff disables garbage collection until an operator enables it. A recovery sets it (C8).
	CollectionOff bool `cbor:"10,keyasint,omitempty" since:"3"`
	// Removed lists the most recently removed nodes, up to MaxRemoved. They are rejected despite valid certificates.
	// This stops a node that was left running, but not a hostile one: every node has the secret that unlocks the CA
	// key.
	Removed []NodeID `cbor:"11,keyasint,omitempty" since:"8"`
	// Recovered is the time of the last recovery from an earlier state (C8). Replicas completed before it may lack
	// objects that were deleted after that state.
	Recovered time.Time `cbor:"12,keyasint,omitzero" since:"9"`
	// ExpiryHold is nil unless expiry is held. Read it through state.View.ExpiryHold.
	ExpiryHold *ExpiryHold `cbor:"13,keyasint,omitempty" since:"11"`
	// DownloadsHeld means that no client gets a version until an operator has repeated the revocations that a recovery lost.
	DownloadsHeld bool `cbor:"14,keyasint,omitempty" since:"12"`
	// Keys is nil until the first key rotation; see CurrentKeys. CACert and CAKey always hold the active CA.
	Keys *ClusterKeys `cbor:"20,keyasint,omitempty" since:"10"`
}

// MaxRemoved limits Cluster.Removed.
const MaxRemoved = 1024

// Seat is a node's Raft role.
type Seat string

// The Raft roles.
const (
	SeatVoter   Seat = "voter"
	SeatStandby Seat = "standby"
	SeatWitness Seat = "witness" // a voter without a store
)

// Valid reports whether s is a known role.
func (s Seat) Valid() bool { return s == SeatVoter || s == SeatStandby || s == SeatWitness }

// Node is one daemon of a region.
type Node struct {
	ID            NodeID     `cbor:"1,keyasint"`
	Region        RegionName `cbor:"2,keyasint"`
	Zone          string     `cbor:"3,keyasint,omitempty"`
	Address       string     `cbor:"4,keyasint"` // host:port of its one TLS port
	GossipAddress string     `cbor:"5,keyasint,omitempty"`
	Seat          Seat       `cbor:"6,keyasint"`
	Version       string     `cbor:"7,keyasint,omitempty"` // of its binary
	Joined        time.Time  `cbor:"8,keyasint,omitzero"`
	// MaxClusterVersion is the newest cluster version that its binary supports. The version 9 release does not check
	// the cluster version; this field, which it cannot decode, is what stops it in a newer cluster.
	MaxClusterVersion uint32 `cbor:"9,keyasint,omitempty" json:"-" since:"10"`

	Health NodeHealth `cbor:"10,keyasint,omitzero" json:"-" since:"11"`
}

// AccessToken is a static bearer token. Only the hash of its secret is stored.
type AccessToken struct {
	ID        TokenID       `cbor:"1,keyasint"`
	Hash      digest.Digest `cbor:"2,keyasint,omitzero"` // SHA-256 of the secret
	Name      string        `cbor:"3,keyasint"`
	Principal string        `cbor:"4,keyasint,omitempty"`
	Created   time.Time     `cbor:"5,keyasint,omitzero"`
	Expires   time.Time     `cbor:"6,keyasint,omitzero"` // zero: never
	// Owner is the principal that the token acts as. If it is empty, the token acts as the operator, who has all
	// rights.
	Owner PrincipalID `cbor:"7,keyasint,omitempty" since:"2"`
}

// Expired reports whether the token has expired at now.
func (t *AccessToken) Expired(now time.Time) bool {
	return !t.Expires.IsZero() && !now.Before(t.Expires)
}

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
}
