package v1

// The kinds of a LaterChange.
const (
	LaterKey        = "key"        // a region has wrapped a data key again
	LaterRevocation = "revocation" // a version was revoked, or its revocation was undone
	LaterDeletion   = "deletion"   // a version was deleted
	LaterVersion    = "version"    // a version was published, restored or signed
	LaterChannel    = "channel"    // a channel was created, moved or deleted
	LaterUnreadable = "unreadable" // catalog entries cannot be read, so their changes are unknown
)

// LaterChanges lists what the stores' catalogs know of the time after the state from which the cluster was recovered.
type LaterChanges struct {
	Value []LaterChange `json:"value"`
	// More counts the changes beyond the limit of one response. They are listed once others have been taken over.
	More int `json:"more,omitempty"`
	// Stores has the ids of the stores that were read.
	Stores []string `json:"stores"`
	// Unread lists the other stores. They may know of further changes.
	Unread []UnreadStore `json:"unread,omitempty"`
}

// UnreadStore is a store whose catalog no node could read.
type UnreadStore struct {
	ID     string `json:"id"`
	Store  string `json:"store"` // REGION/NAME
	Reason string `json:"reason"`
	Served bool   `json:"served,omitempty"` // by a running node
}

// LaterChange is one change that a store knows and the recovered cluster does not. A store is untrusted, so it is a claim.
type LaterChange struct {
	Kind         string `json:"kind"`
	Subscription string `json:"subscription,omitempty"`
	// Name is GALLERY/IMAGE/VERSION or GALLERY/IMAGE/CHANNEL. For a key, it is the encryption set's GROUP/NAME.
	Name   string   `json:"name"`
	Detail string   `json:"detail"`
	Stores []string `json:"stores"` // REGION/NAME of those that know it
	// Conflict says why the change cannot be taken over as it is, and what to do instead.
	Conflict string `json:"conflict,omitempty"`
	// Obsolete means that another store knows better, so that nothing has to be done. Detail says why.
	Obsolete bool `json:"obsolete,omitempty"`

	Reason  string   `json:"reason,omitempty"`  // of a revocation, also that of a later version
	Roots   []string `json:"roots,omitempty"`   // of a version's disks
	Domain  string   `json:"domain,omitempty"`  // of a key
	StoreID string   `json:"storeId,omitempty"` // of the store that has a key
	// Channel says how to bring a channel to its later state.
	Channel *LaterChannelState `json:"channel,omitempty"`
}

// LaterChannelState is what a channel was changed to.
type LaterChannelState struct {
	Deleted     bool               `json:"deleted,omitempty"`
	Created     bool               `json:"created,omitempty"`
	RequiredKey string             `json:"requiredKey,omitempty"` // only if the cluster's channel requires none
	Moves       []LaterChannelMove `json:"moves,omitempty"`       // to be made in this order
}

// LaterChannelMove sets a channel to a version.
type LaterChannelMove struct {
	Version string `json:"version"`
	Region  string `json:"region,omitempty"` // empty: all
	// Rollback means that the version is the channel's previous one, so a rollback gets there.
	Rollback bool `json:"rollback,omitempty"`
}

// AdoptKeyRequest makes a region use the wrapped data key that one of its stores has.
type AdoptKeyRequest struct {
	Store  string `json:"store"` // id
	Domain string `json:"domain"`
}

// DismissRequest gives up the later changes that some stores know.
type DismissRequest struct {
	Stores []string `json:"stores"` // ids
}
