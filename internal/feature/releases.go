package feature

// Cluster version 20: who may release.
const (
	ChannelRoles = 20 // the built-in role Channel Promoter; a channel's role assignments are deleted with it
)
