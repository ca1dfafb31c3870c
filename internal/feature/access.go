package feature

// Cluster version 20: access ends when its owner ends it.
const (
	CreatorLogins     = 20 // a SAS URL records its creator, a creator the credential of its login, and a user its last groups
	LastOperatorToken = 20 // the last valid operator token cannot be deleted
	NodeTokenRemoval  = 20 // the removal of a node can end the operator tokens of its data directory
)
