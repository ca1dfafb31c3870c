package feature

// StoreChoice is the cluster version from which an open upload can leave a full store, and a new replica prefers a store
// that more nodes serve and that has more free space.
const StoreChoice = 18
