package gallery

import "time"

// CollectionState is the state of a garbage collection run.
type CollectionState string

// The states of a run.
const (
	CollectionWaiting CollectionState = "Waiting" // objects are marked for deletion; the grace period is running
	CollectionDone    CollectionState = "Done"
	CollectionDryRun  CollectionState = "DryRun"  // garbage was counted, but not marked
	CollectionStopped CollectionState = "Stopped" // ended without deleting anything; see Reason
)

// CollectionReason specifies why a run stopped, so that an operator can act on it.
type CollectionReason string

// The reasons. Values may only be added.
const (
	CollectionUnaccounted CollectionReason = "Unaccounted" // too much garbage is not explained by deletes; needs an operator
	CollectionUnreadable  CollectionReason = "Unreadable"  // a live manifest cannot be read completely
	CollectionLost        CollectionReason = "Lost"        // a live pack is missing or has the wrong size
	CollectionListing     CollectionReason = "Listing"     // the listing failed, or too many objects are missing from it
	CollectionForeign     CollectionReason = "Foreign"     // the store is newer than the state, or belongs to another cluster
	CollectionStore       CollectionReason = "Store"       // the store failed
	CollectionBusy        CollectionReason = "Busy"        // new replicas kept completing during the mark phase
	CollectionFailed      CollectionReason = "Failed"
)

// Collection is one garbage collection run on a repository. Byte counts refer to stored objects.
type Collection struct {
	Claim   uint64           `cbor:"1,keyasint,omitempty"` // lease epoch
	State   CollectionState  `cbor:"2,keyasint"`
	Reason  CollectionReason `cbor:"3,keyasint,omitempty"`
	Message string           `cbor:"4,keyasint,omitempty"`
	Began   time.Time        `cbor:"5,keyasint,omitzero"` // by the cluster clock
	Ended   time.Time        `cbor:"6,keyasint,omitzero"`
	Asked   uint64           `cbor:"7,keyasint,omitempty"` // index of the newest request that this run fulfills

	Objects        int64 `cbor:"8,keyasint,omitempty"`  // objects listed
	Bytes          int64 `cbor:"9,keyasint,omitempty"`  // total size of the listed objects
	Live           int64 `cbor:"10,keyasint,omitempty"` // stored bytes of live chunks
	GarbageObjects int64 `cbor:"11,keyasint,omitempty"` // marked for deletion
	GarbageBytes   int64 `cbor:"12,keyasint,omitempty"`
	Unaccounted    int64 `cbor:"13,keyasint,omitempty"` // garbage packs that no delete explains
	Compacted      int64 `cbor:"14,keyasint,omitempty"` // bytes of packs whose live part was moved
	Written        int64 `cbor:"15,keyasint,omitempty"` // bytes of new packs
}

// Held reports whether the run needs an operator. No further run starts until one is requested.
func (c *Collection) Held() bool {
	return c.State == CollectionStopped && (c.Reason == CollectionUnaccounted || c.Reason == CollectionForeign)
}

// CollectionRequest is an operator's request for a garbage collection run.
type CollectionRequest struct {
	Index  uint64    `cbor:"1,keyasint"` // log index of the request
	Time   time.Time `cbor:"2,keyasint,omitzero"`
	DryRun bool      `cbor:"3,keyasint,omitempty"`
	Accept bool      `cbor:"4,keyasint,omitempty"` // also delete garbage that no delete explains
	By     string    `cbor:"5,keyasint,omitempty"`
	Purge  bool      `cbor:"6,keyasint,omitempty" since:"6"` // repack every pack that contains any garbage
}
