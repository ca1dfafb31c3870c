package feature

// Cluster version 20: what follows an aborted rollout.
const (
	SkippedFailures = 20 // latest skips a version whose failed rollout was aborted, until a channel is set to it
	UndoneRollouts  = 20 // after an abort, a rollback needs the channel's etag, and setting the same version counts as a move
)
