package v1

// StoreStatus is a store with its place in the cluster and what it holds.
type StoreStatus struct {
	Store
	Region   string   `json:"region"`
	Location string   `json:"location"`
	Nodes    []string `json:"nodes"`    // that serve it
	Replicas int      `json:"replicas"` // placed on it, complete or not
	Pending  int      `json:"pendingReplicas"`
	Damaged  int      `json:"damagedReplicas"`
	Uploads  int      `json:"openUploads"`
	// LastCopies names the versions and snapshots that have no readable copy on another store.
	LastCopies []string `json:"lastCopies,omitempty"`
	DrainError string   `json:"drainError,omitempty"` // why a replica cannot move; it is retried
	Warnings   []string `json:"warnings,omitempty"`   // about the bucket's configuration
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
