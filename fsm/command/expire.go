package command

func expireDefs() []Def {
	return []Def{
		def[ExpireClaims, *ExpireClaims, Expired](KindExpireClaims, "upkeep.expireClaims"),
		def[ExpireUploads, *ExpireUploads, Expired](KindExpireUploads, "upkeep.expireUploads"),
		def[PruneRequests, *PruneRequests, Expired](KindPruneRequests, "upkeep.pruneRequests"),
	}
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
