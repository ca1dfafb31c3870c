package feature

// Cluster version 18: tokens and keys.
const (
	NodeJoinTerms = 18 // a node's join token ends with its creator, its generation and its CA
	TokenOrigins  = 18 // an operator token records the node whose data directory has it or has issued it
	RotationNotes = 18 // the activity log names the step in the rotation of a signing key or an encryption key
)
