// Package wording rewrites released state machine messages for display.
//
// Operation messages, and below cluster version 8 also remembered errors, are part of the state hash. Changing
// them at the source would make old Raft logs replay to a different hash. New messages need no entry here.
package wording
