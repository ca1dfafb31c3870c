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
	// LeasesSince is the Raft index of the last recovery, or of the upgrade to cluster version 14. Leases with an epoch
	// up to this index are not covered by any LeaseHistory.
	LeasesSince uint64 `cbor:"15,keyasint,omitempty" since:"14"`
	// Keys is nil until the first key rotation; see CurrentKeys. CACert and CAKey always hold the active CA.
	Keys *ClusterKeys `cbor:"20,keyasint,omitempty" since:"10"`
	// Lineage lists the earlier generations whose history this state continues, oldest first and up to MaxLineage. It
	// lacks the recoveries that happened below cluster version 16.
	Lineage []Ancestor `cbor:"21,keyasint,omitempty" since:"16"`
	// Dismissed lists the stores for which an operator has chosen to discard the changes that the last recovery lost.
	// Their catalog entries from before the recovery are no longer reported as changes.
	Dismissed []StoreID `cbor:"22,keyasint,omitempty" since:"16"`
	// FormerSecrets has a keyed hash of each cluster secret that was replaced, oldest first and up to MaxLineage.
	// Nodes use only whether it is empty.
	FormerSecrets []digest.Digest `cbor:"23,keyasint,omitempty" since:"18"`
	// Marks lists the start of each Raft term that had a command, oldest first and up to MaxHistoryMarks.
	Marks []HistoryMark `cbor:"30,keyasint,omitempty" json:"-" since:"17"`
}

// SecretsReplaced reports whether the cluster has had another secret, so that hostile copies of it may exist.
func (c *Cluster) SecretsReplaced() bool { return len(c.FormerSecrets) > 0 }

// Ancestor is an earlier generation of a cluster. The recovered state has that generation's Raft entries up to Index, and
// lacks any later ones.
type Ancestor struct {
	Generation uint64 `cbor:"1,keyasint"`
	Index      uint64 `cbor:"2,keyasint"`
}

// HistoryMark records where a leader began to write. A cluster that returns to earlier files uses its indexes and terms
// a second time, but not the nanosecond at which a term began. The marks therefore identify a history.
type HistoryMark struct {
	Index uint64    `cbor:"1,keyasint" json:"index"` // of the last command before the term
	Time  time.Time `cbor:"2,keyasint" json:"time"`  // of the state at Index
	Began time.Time `cbor:"3,keyasint" json:"began"` // the timestamp of the term's first command
}

// MaxHistoryMarks limits Cluster.Marks.
const MaxHistoryMarks = 256

// MaxLineage limits Cluster.Lineage.
const MaxLineage = 64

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

// Votes reports whether a node with this role should be a Raft voter.
func (s Seat) Votes() bool { return s == SeatVoter || s == SeatWitness }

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

// IsWitness reports whether the node only votes: it has no store, and should not stay the leader. A nil node is none.
func (n *Node) IsWitness() bool { return n != nil && n.Seat == SeatWitness }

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
	// Node and Region are set if the token was written to, or issued from, the data directory of a node.
	Node   NodeID     `cbor:"8,keyasint,omitempty" since:"18"`
	Region RegionName `cbor:"9,keyasint,omitempty" since:"18"`
}

// Expired reports whether the token has expired at now.
func (t *AccessToken) Expired(now time.Time) bool {
	return !t.Expires.IsZero() && !now.Before(t.Expires)
}

// ExpiredTokenHistory is how long an expired access or join token is kept in the cluster state, so that lists and error
// messages can say why it no longer works.
const ExpiredTokenHistory = 30 * 24 * time.Hour

// ClusterKeys holds the cluster's CA and gossip key, together with the next or previous keys that nodes also accept
// during a rotation.
type ClusterKeys struct {
	Serial uint64 `cbor:"1,keyasint" json:"serial"` // counts rotation steps
	CA     KeySet `cbor:"2,keyasint" json:"ca"`
	// Gossip is empty until its first rotation. Until then nodes use the key that they received when they joined.
	Gossip KeySet `cbor:"3,keyasint,omitzero" json:"gossip,omitzero"`
}

// KeySet is the key in use and at most one more that nodes accept.
type KeySet struct {
	Active   *SealedKey `cbor:"1,keyasint,omitempty" json:"active,omitempty"`
	Next     *SealedKey `cbor:"2,keyasint,omitempty" json:"next,omitempty"`     // accepted, not used yet
	Previous *SealedKey `cbor:"3,keyasint,omitempty" json:"previous,omitempty"` // accepted, no longer used
}

// SealedKey is a key encrypted with the cluster secret.
type SealedKey struct {
	Key  []byte `cbor:"1,keyasint" json:"key"`
	Cert []byte `cbor:"2,keyasint,omitempty" json:"cert,omitempty"` // PEM; only for a CA
	// Exposed marks a CA from before the cluster's secrets were replaced. No node trusts it. While it is active, it signs
	// the certificates that clients see, so that they can connect and learn the next CA.
	Exposed bool `cbor:"3,keyasint,omitempty" json:"exposed,omitempty" since:"18"`
}

// ForNodes returns the CA that issues the certificates with which nodes authenticate each other.
func (s KeySet) ForNodes() *SealedKey {
	if s.Active != nil && s.Active.Exposed {
		return s.Next
	}
	return s.Active
}

// All returns the accepted keys, the active one first.
func (s KeySet) All() []*SealedKey {
	var keys []*SealedKey
	for _, key := range []*SealedKey{s.Active, s.Next, s.Previous} {
		if key != nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// CurrentKeys returns the cluster's keys, whether or not they were ever rotated.
func (c *Cluster) CurrentKeys() ClusterKeys {
	if c.Keys != nil {
		return *c.Keys
	}
	return ClusterKeys{CA: KeySet{Active: &SealedKey{Cert: c.CACert, Key: c.CAKey}}}
}

// Validate checks the shape of the keys.
func (k *ClusterKeys) Validate() error {
	var f faults
	f.unless(k.CA.Active != nil, "ca", "must have an active key")
	f.unless(k.CA.Active == nil || k.CA.ForNodes() != nil, "ca", "must have a key that is not exposed")
	f.unless(k.Gossip.Active != nil || k.Gossip == KeySet{}, "gossip", "must have an active key")
	for _, key := range append(k.CA.All(), k.Gossip.All()...) {
		f.unless(len(key.Key) > 0 && len(key.Key) <= MaxSealedKey, "key", "must be 1 to %d bytes", MaxSealedKey)
		f.unless(len(key.Cert) <= maxCACert, "cert", "must be at most %d bytes", maxCACert)
	}
	return f.err()
}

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

// NodeHealth is what a node reports about its own machine.
type NodeHealth struct {
	LowDisk Capacity     `cbor:"1,keyasint,omitzero"` // of the data directory's file system; zero while it has enough free space
	Backups BackupStatus `cbor:"2,keyasint,omitzero"` // zero if the node makes none
}

// BackupStatus describes a node's scheduled backups.
type BackupStatus struct {
	Destination string        `cbor:"1,keyasint,omitempty"`
	Interval    time.Duration `cbor:"2,keyasint,omitempty"`
	Last        int64         `cbor:"3,keyasint,omitempty"` // Unix time of the newest backup there; 0: none
	Error       string        `cbor:"4,keyasint,omitempty"` // of the last attempt
	// Format is BackupPlain or BackupEncrypted, or empty if the node has not reported it.
	Format string `cbor:"5,keyasint,omitempty" json:",omitempty" since:"19"`
}

// The values of BackupStatus.Format.
const (
	BackupPlain     = "plain"
	BackupEncrypted = "encrypted"
)
