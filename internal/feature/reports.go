package feature

const (
	// HostTrust is the cluster version from which a host's status has all CAs that its agent trusts.
	HostTrust = 19
	// BackupFormats is the cluster version from which a node reports whether it encrypts its scheduled backups.
	BackupFormats = 19
)
