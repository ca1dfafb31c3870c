package measure

// The jobs of Loggia in the benchmark links.
const (
	PublishToNode   = "publish to a far node"
	PullFromNode    = "pull from a far node"
	Replicate       = "replicate from a far node"
	PublishToBucket = "publish to a far bucket"
	PullFromBucket  = "pull from a far bucket"
	PullThroughNode = "pull through a node from a far bucket"
)

// The jobs of s5cmd in the benchmark links.
const (
	Upload   = "upload"
	Download = "download"
	Piped    = "cat piped to pipe"
)

// LinkJobs lists each job of Loggia with the job of s5cmd that moves the same data.
var LinkJobs = []struct{ Name, Peer string }{
	{PublishToNode, Upload}, {PullFromNode, Download}, {Replicate, Piped},
	{PublishToBucket, Upload}, {PullFromBucket, Download}, {PullThroughNode, Download},
}
