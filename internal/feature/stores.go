package feature

// Cluster version 20: one verdict for each store.
const (
	StoreVerdicts = 20 // each node reports its own verdict on a store, and the store's state follows from those
)
