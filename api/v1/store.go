package v1

import "time"

// StoreStatus is a store with its place in the cluster and what it holds.
type StoreStatus struct {
	Store
	Region   string   `json:"region"`
	Location string   `json:"location"`
	Nodes    []string `json:"nodes"`                  // that serve it
	Replicas int      `json:"replicas"`               // placed on it, complete or not, including Kept
	Kept     int      `json:"keptReplicas,omitempty"` // removed or moved, and waiting until a remaining replica has been read back
	Pending  int      `json:"pendingReplicas"`
	Damaged  int      `json:"damagedReplicas"`
	Uploads  int      `json:"openUploads"`
	// LastCopies names the versions and snapshots that have no readable copy on another store.
	LastCopies []string `json:"lastCopies,omitempty"`
	DrainError string   `json:"drainError,omitempty"` // why a replica cannot move; it is retried
	Warnings   []string `json:"warnings,omitempty"`   // about the bucket's configuration

	Usage *StoreUsage `json:"usage,omitempty"` // only in a list with usage=true
}

// StoreUsage says how much Loggia keeps in a store, for all tenants together.
type StoreUsage struct {
	// Stored is the size of all packs, index segments and records, including garbage. It is absent if it is unknown.
	Stored   *int64    `json:"storedBytes,omitempty"`
	Measured time.Time `json:"measured,omitzero"` // when the store was last listed
	Note     string    `json:"note,omitempty"`    // why Stored is unknown or outdated
	// ImageData is the guest bytes outside holes of the disks that have a complete replica in the store.
	ImageData int64 `json:"imageDataBytes"`
}

// StoreRemoval holds the query parameters of a request to remove a store.
type StoreRemoval struct {
	Lost  bool // drop the replicas on it and replicate them again
	Force bool // with Lost: also drop last copies
}

// StoreRemoved is the result of removing a store.
type StoreRemoved struct {
	Replicas   int      `json:"replicas"`             // dropped with it
	LastCopies []string `json:"lastCopies,omitempty"` // versions and snapshots left without a readable copy
}

// AffectedResource is a resource that the drain or the loss of a region affects.
type AffectedResource struct {
	Kind  string `json:"kind"` // version, soft-deleted version, snapshot, disk or image
	Name  string `json:"name"`
	ID    string `json:"id"`
	State string `json:"state"`
}

// The states of an AffectedResource.
const (
	AffectedNoSource    = "NoSource"    // no region has its data
	AffectedNoRegion    = "NoRegion"    // its region is gone, but another resource keeps its data
	AffectedReplicating = "Replicating" // no other region has its data yet
	AffectedImporting   = "Importing"   // its import or page upload has not succeeded
)

// RegionDrainRequest asks for the next step of moving all data out of a region.
type RegionDrainRequest struct {
	To string `json:"to"` // receives what has no other region
}

// RegionDrain says what still needs a region. The region is drained when both counts are 0.
type RegionDrain struct {
	Pending   int                `json:"pending"` // resources that the next request moves on
	Waiting   int                `json:"waiting"`
	Resources []AffectedResource `json:"resources,omitempty"` // the first 100 that are waiting
	// Aliases lists the versions that this request added to the destination and that concern latest or a channel there.
	Aliases []DrainedAlias `json:"aliases,omitempty"`
}

// RegionReadBack says what must still be read in other regions, before a region can be removed without risk.
type RegionReadBack struct {
	Waiting int      `json:"waiting"`         // versions and snapshots
	Names   []string `json:"names,omitempty"` // of the first 100
}

// DrainedAlias says that a drained version is newer than the one that an alias names in the destination.
type DrainedAlias struct {
	Version string `json:"version"` // GALLERY/IMAGE/VERSION
	ID      string `json:"id"`
	Alias   string `json:"alias"`   // latest, or a channel
	Current string `json:"current"` // the version number that the alias names in the destination
	// Kept is true if the version was excluded from latest. Otherwise the alias moves to it when it arrives.
	Kept bool `json:"kept"`
}

// Spread says how far a region is from having its replicas spread over its stores.
type Spread struct {
	Planned []StoreMoves `json:"planned"` // what a request to spread would start now
	Moving  []StoreMoves `json:"moving"`  // started and unfinished, including the moves of drains
	// Kept counts the moved or removed replicas whose data stays until a remaining replica has been read back.
	Kept int `json:"keptReplicas"`
	// NoSpace counts the replicas that share a store or zone only because a better store has no space for them.
	NoSpace int    `json:"noSpace,omitempty"`
	Blocked int    `json:"blocked,omitempty"` // unfinished moves and read-backs that have failed or are paused
	Error   string `json:"error,omitempty"`   // the reason of one of those
	// PartialStores names the stores that only some of the region's nodes serve. No move takes a version away from a node.
	PartialStores []string `json:"partialStores,omitempty"`
	// Sharing names the versions and snapshots that have several replicas in one store, which the planned moves separate.
	Sharing []string `json:"sharing,omitempty"`
}

// StoreMoves sums up the replicas that move from one store to another.
type StoreMoves struct {
	From     string `json:"from"`
	To       string `json:"to"`
	Replicas int    `json:"replicas"`
	Bytes    int64  `json:"bytes"` // an upper bound, which ignores deduplication
}
