package feature

const (
	// CurrentMirrors is the cluster version from which a mirror verifies each URL against its list, and records the date of
	// its newest file and the newer folder that it has passed over.
	CurrentMirrors = 20
	// SimplestreamsSecrets is the cluster version from which all nodes accept the separate secret of a simplestreams URL.
	SimplestreamsSecrets = 20
)
