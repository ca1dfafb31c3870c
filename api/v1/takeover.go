package v1

import "encoding/json"

// The kinds of a LaterChange.
const (
	LaterKey        = "key"        // a region has wrapped a data key again
	LaterRevocation = "revocation" // a version was revoked, or its revocation was undone
	LaterDeletion   = "deletion"   // a version was deleted
	LaterVersion    = "version"    // a version was published, restored or signed
	LaterChannel    = "channel"    // a channel was created, moved or deleted
	LaterSettings   = "settings"   // any other property of a gallery, definition or version was changed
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
	// Name is GALLERY/IMAGE/VERSION or GALLERY/IMAGE/CHANNEL. For a key, it is the encryption set's GROUP/NAME. For
	// settings, it may also be GALLERY or GALLERY/IMAGE.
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
	// Settings lists the properties that differ. The change itself has a conflict only if each of them has one.
	Settings []LaterSetting `json:"settings,omitempty"`
	// ETag is that of the cluster's resource or channel with which the catalog was compared.
	ETag string `json:"etag,omitempty"`
}

// LaterSetting is a property in which a catalog entry differs from the cluster.
type LaterSetting struct {
	// Name is the member of the entry, such as excludeFromLatest, or a path, such as signatures.ID.
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value,omitempty"` // as in the entry; absent if it was removed or turned off
	// Conflict says why the value is not applied, and what to do instead.
	Conflict string `json:"conflict,omitempty"`
	Forcible bool   `json:"forcible,omitempty"` // an operator may have it applied despite the conflict
}

// LaterChannelState is what a channel was changed to.
type LaterChannelState struct {
	Deleted     bool   `json:"deleted,omitempty"`
	Created     bool   `json:"created,omitempty"`
	RequiredKey string `json:"requiredKey,omitempty"` // only if the cluster's channel requires none
	// RequiredChannel is set only if the cluster's channel requires none.
	RequiredChannel string             `json:"requiredChannel,omitempty"`
	Moves           []LaterChannelMove `json:"moves,omitempty"` // to be made in this order
	// Stacks supersedes Moves, which cannot restore the targets of a rollback. It needs cluster version 17.
	Stacks []ChannelStack `json:"stacks,omitempty"`
}

// ChannelStack has a channel's version numbers in a region, from the current one to the oldest target of a rollback.
type ChannelStack struct {
	Region   string   `json:"region,omitempty"` // empty: all regions without a stack of their own
	Versions []string `json:"versions,omitempty"`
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

// WithdrawVersionRequest soft-deletes a version for at least 30 days, even if its gallery has soft delete off.
type WithdrawVersionRequest struct {
	Subscription string `json:"subscription"` // id
	Name         string `json:"name"`         // GALLERY/IMAGE/VERSION
	// LeaveChannels takes the version off the channels that have had it since before the recovery.
	LeaveChannels bool `json:"leaveChannels,omitempty"`
}

// RestoreChannelRequest replaces a channel's versions and rollback targets in all regions at once.
type RestoreChannelRequest struct {
	Subscription string         `json:"subscription"`          // id
	Name         string         `json:"name"`                  // GALLERY/IMAGE/CHANNEL
	Stacks       []ChannelStack `json:"stacks"`                // ordered by region
	RequiredKey  string         `json:"requiredKey,omitempty"` // PEM; absent keeps the channel's
	ETag         string         `json:"etag,omitempty"`        // of the channel; absent creates it

	RequiredChannel string `json:"requiredChannel,omitempty"` // absent keeps the channel's
}

// AdoptDiskRequest makes a disk from data that a store already has, after reading that data back.
type AdoptDiskRequest struct {
	// Upload is the request that would upload the same disk. It needs a target and a location, and has no bases.
	Upload UploadRequest `json:"upload"`
	Root   string        `json:"root"`
	SHA256 string        `json:"sha256,omitempty"`
	Stores []string      `json:"stores"` // ids of those that have held the disk
}

// DiskAdoption is the state of an AdoptDiskRequest. Repeat the request until Disk is set.
type DiskAdoption struct {
	Waiting string `json:"waiting,omitempty"` // what the cluster is doing
	Upload  string `json:"upload,omitempty"`  // id of the completed upload that holds the disk
	Disk    string `json:"disk,omitempty"`
}
