package v1

// Optional headers of requests for a disk's tree, frames and presigned URLs. They only influence which replica is read.
const (
	ZoneHeader        = "Loggia-Zone"         // the reader's zone
	AvoidStoresHeader = "Loggia-Avoid-Stores" // comma-separated Links.Store values whose URLs recently failed
	TrialHeader       = "Loggia-Trial"        // "1": the URLs are for a reachability test and do not count as load
)

// UncountedHeader, set to "1", says that a request for a disk's tree does not start a download.
const UncountedHeader = "Loggia-Uncounted"
