package feature

// Cluster version 20: the record of releases.
const (
	ReleaseAuthors  = 20 // moves and rollouts have the caller's name and a reason, and a channel remembers its failed rollouts
	HostSwitches    = 20 // each change of a host's version is an event of the activity log
	LongActivity    = 20 // the activity log keeps 400 days instead of 90
	DescribedEvents = 20 // the node that proposes a user's command describes it in the note of its origin
)
