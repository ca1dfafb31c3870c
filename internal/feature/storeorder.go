package feature

// StoreOrder is the cluster version from which placement follows package storeorder, and a replica returns to a separate
// store that had no node when the replica was placed.
const StoreOrder = 19

// SweepReadBacks is the cluster version from which garbage collection has a remaining replica read back again just
// before it deletes the data of a removed one.
const SweepReadBacks = 19
