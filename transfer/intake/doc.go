// Package intake is the node side of a publish. It receives batches, verifies every byte and builds a replica, which
// counts as complete once it is committed to the Raft log.
package intake
