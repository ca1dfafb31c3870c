package feature

// StoppedSweeps is the cluster version from which a sweep that leaves objects in the store keeps the tombstones that
// explain them.
const StoppedSweeps = 19
