package command

import "loggia/internal/feature"

const (
	KindExpireClaims     Kind = 120
	KindExpireUploads    Kind = 121
	KindPruneRequests    Kind = 122
	KindExpireOperations Kind = 180
	KindExpireTokens     Kind = 750
)

var expireDefs = []Def{
	declare[ExpireClaims, Expired]("upkeep.expireClaims", feature.Initial, byLeader),
	declare[ExpireUploads, Expired]("upkeep.expireUploads", feature.Initial, byLeader),
	declare[PruneRequests, Expired]("upkeep.pruneRequests", feature.Initial, byLeader),
	declare[ExpireOperations, Expired]("operations.expire", feature.Operations, byLeader),
	declare[ExpireTokens, Expired]("upkeep.expireTokens", feature.TokenExpiry, byLeader),
}

// ExpireClaims ends the leases on replicas and repositories whose deadline has passed in state time. Only the leader
// proposes it, after it has been leader for one full lease period. Its result is *Expired.
type ExpireClaims struct{}

// ExpireUploads deletes expired uploads. It abandons those that are still open, and deletes the disks of completed ones
// that nothing uses. Its result is *Expired.
type ExpireUploads struct{}

// PruneRequests deletes the stored results of requests that are older than 24 h in state time. Its result is *Expired.
type PruneRequests struct{}

// Expired counts the rows that a command expired. More is set if it stopped at MaxExpired.
type Expired struct {
	Count int  `cbor:"1,keyasint,omitempty"`
	More  bool `cbor:"2,keyasint,omitempty"`
}

// MaxExpired limits the rows that one expiry command changes, so that apply stays short.
const MaxExpired = 1000

func (*ExpireClaims) Kind() Kind  { return KindExpireClaims }
func (*ExpireUploads) Kind() Kind { return KindExpireUploads }
func (*PruneRequests) Kind() Kind { return KindPruneRequests }

func (*ExpireClaims) Check() error { return nil }

func (*ExpireUploads) Check() error { return nil }

func (*PruneRequests) Check() error { return nil }

// ExpireOperations fails the open operations whose deadline has passed, and deletes those that ended more than
// gallery.OperationHistory ago. Only the leader proposes it. Its result is *Expired.
type ExpireOperations struct{}

func (*ExpireOperations) Kind() Kind { return KindExpireOperations }

func (*ExpireOperations) Check() error { return nil }

// ExpireTokens deletes the access and join tokens that View.ExpiredTokens returns. It does nothing while expiry is held.
// Its result is *Expired.
type ExpireTokens struct{}

func (*ExpireTokens) Kind() Kind { return KindExpireTokens }

func (*ExpireTokens) Check() error { return nil }
