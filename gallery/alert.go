package gallery

// The operations of events in the category Alert. The note of each one names its subject, so it can be read alone.
const (
	AlertProblemOpened   = ProblemType + "/open/action"
	AlertProblemResolved = ProblemType + "/resolve/action"

	AlertRolloutCompleted = "Loggia.Fleet/rollouts/complete/action"
	AlertRolloutHalted    = "Loggia.Fleet/rollouts/halt/action"
	AlertRolloutAborted   = "Loggia.Fleet/rollouts/abort/action"

	AlertReplicationFailed    = "Loggia.Cluster/replications/fail/action"
	AlertReplicationRecovered = "Loggia.Cluster/replications/recover/action"
)

// ProblemType is the resource type in the events of problems. No API serves such a resource.
const ProblemType = "Loggia.Cluster/problems"
