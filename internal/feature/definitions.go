package feature

// Cluster version 20: definitions that fit their disks.
const (
	ProvisionalImages = 20 // a definition that was created for an import gets the machine of its first OS disk
)
