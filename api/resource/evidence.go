package resource

import (
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// Evidence lists the changes that one store records and that were made after the state from which the cluster was
// recovered. Nodes send it to each other.
type Evidence struct {
	// Generation and Index are the position that the store's catalog had reached before the recovery, or zero.
	Generation uint64    `json:"generation"`
	Index      uint64    `json:"index"`
	Findings   []Finding `json:"findings"`
	More       int       `json:"more,omitempty"` // counts the findings that were left out
	// Settings is always true. Only nodes of release 0.11.0 read it.
	Settings bool `json:"settings,omitempty"`
}

// Finding is one change as a single store records it. It carries the data needed to compare it with the findings of
// other stores.
type Finding struct {
	v1.LaterChange
	// Generation and Index are the position of the catalog entry.
	Generation uint64 `json:"generation"`
	Index      uint64 `json:"index"`
	// Holders lists the stores that held the version at that position. If the store has dropped the version, it lists
	// those that hold it according to the cluster state. For settings and channels, it lists the stores whose catalogs
	// described the same resource.
	Holders []gallery.StoreID `json:"holders,omitempty"`
	// Missing marks a version whose content the cluster does not have under its name.
	Missing bool `json:"missing,omitempty"`
	// Agrees marks a finding that is no change, because the store agrees with the cluster. It can make the finding of
	// another store obsolete: a version has left that store but still existed, or a channel has moved back.
	Agrees bool `json:"agrees,omitempty"`
	// Dropped means that the store had dropped a missing version, and has its entry only from an abandoned restore.
	Dropped bool `json:"dropped,omitempty"`
}
