// Package feature is the table of cluster version gates. Each constant is the cluster version from which a behavior is
// in effect: compare the cluster's version with it before relying on what older members would not understand.
//
// A released value never changes, because old Raft logs must replay to the same state. Each command names its constant
// where it is declared. Fields that were added to a command later carry the number in a since tag (command.Needs).
package feature

// Cluster versions 1 to 9, all in release 0.1.0.
const (
	Initial           = 1 // what every cluster has
	Tenancy           = 2 // tenants, resource groups, roles and quotas
	Operations        = 2 // a command's header may request an asynchronous operation
	Principals        = 2 // principals, issuers and signing keys
	Snapshots         = 2
	Imports           = 2 // versions with external sources
	BandwidthLimits   = 3 // limits, pauses and priorities of transfers
	GarbageCollection = 3 // the collector holds a repository's lease
	LinkCosts         = 4
	Scrubs            = 4 // a repository's lease may be flagged as a scrub
	SpareLastReplica  = 5 // apply refuses to give up the last complete replica
	RecheckOnDamage   = 7 // writers of a repository revalidate when a scrub finds damage there
	RemovedNodes      = 8 // a removed node cannot join again
	BoundedRequests   = 8 // idempotency keys are limited in number, and their errors are hashed by kind
	ReindexOnRecovery = 9 // after a recovery, a repository is reindexed before it is trusted
)

// Cluster version 10, release 0.2.0.
const (
	ActivityLog       = 10 // events are recorded, and a command's header may have an origin
	Admission         = 10 // locks, regional quotas and sharing rules are checked before each change
	Deployments       = 10
	DownloadURLs      = 10
	EncryptionSets    = 10
	KeyRotation       = 10 // the cluster's own keys can be rotated
	Locks             = 10
	MultiDiskImports  = 10 // one source, such as an OVA, may hold several disks
	NodeReports       = 10 // a node reports its addresses and versions without its Raft role
	QuotaOverrides    = 10
	ReplicaSets       = 10 // replicas are planned by storage class and placed on stores
	RestrictedRegions = 10
	Retention         = 10
	Sharing           = 10 // shared galleries and their moderation
	SoftDelete        = 10
	StoreOperations   = 10 // draining, tracking of served stores and read repair
	UsageRecords      = 10
)

// Cluster version 11, release 0.3.0.
const (
	Adoption                = 11 // a recovered cluster finds replicas that have moved to another store
	Channels                = 11
	DownloadCounts          = 11
	ExpiryHold              = 11 // the hold is stored in the cluster row
	Federation              = 11 // federated credentials
	Feeds                   = 11
	GroupDeleter            = 11 // a resource group records who is deleting it
	ImagePublisher          = 11 // the built-in role for image publishers
	InlineDeletionList      = 11 // garbage collection works without writing to the store
	KeyHealth               = 11 // regions report whether they can unwrap their data keys
	Mirrors                 = 11
	NodeHealth              = 11
	PurgeRight              = 11 // discarding soft-deleted versions needs the right to purge
	RegionDrain             = 11 // versions may leave their home region
	Revocations             = 11
	Signatures              = 11
	StoredBytes             = 11 // the quota on stored bytes
	SubscriptionDeployments = 11 // a deployment may lack a resource group
	UnhashedText            = 11 // the state hash omits the messages in rows
	UploadAdmission         = 11 // an upload is admitted by the rules of the write that will create its target
	WiderQuotas             = 11 // soft-deleted versions and application packages count against quotas
)

// Cluster version 12, release 0.4.0.
const (
	BootHints                 = 12 // a version stores the order in which a boot reads its disks
	CurrentSignatures         = 12 // a channel that requires a key needs an application's current custom actions signed
	DownloadHold              = 12 // a recovery can hold downloads
	EmptyChannels             = 12 // a channel can be created without a version
	Hosts                     = 12 // hosts, their credentials and their reports
	ImageProperties           = 12 // nodes that support this version serve all properties of a definition on /v1
	MirrorBuilds              = 12 // an image remembers its content, and a mirror does not add it again
	MirrorRegions             = 12 // mirrors leave a region that is drained or removed
	MirrorSources             = 12 // wildcards, keyrings and mirrors without a checksum list
	RevokedDisks              = 12 // a disk remembers that its deleted version was revoked
	DrainKeepsLatest          = 12 // a drain excludes a version from latest if it would replace the latest in the destination
	RetentionProtectsReleases = 12 // retention counts excluded versions separately and spares the fallback of latest
	RecordedUndo              = 12 // undoing a revocation records the Raft index of the undo
)

// Cluster version 13, release 0.5.0.
const (
	HostEvents      = 13 // the status of a host has its recent events
	HostJoins       = 13 // hosts add themselves with join tokens
	HostQuota       = 13 // the number of hosts is an adjustable quota
	HostRevocations = 13 // a revocation outlives its image, for the hosts that still hold the version
	LoginNames      = 13 // a user's current name at its OIDC provider is recorded
	Rollouts        = 13 // rollouts in waves; pins, retries and download windows of hosts
)

// Cluster version 14, release 0.6.0.
const (
	DamageByReplica = 14 // a scrub marks single replicas as repaired, and a damage report need not name a replica
	HostRegions     = 14 // hosts and their join tokens have a region, and a host that another region serves is marked
	KeptCopies      = 14 // the data of a removed replica stays until a remaining one has been read back
	LeaseHistory    = 14 // repositories remember their leases, so that garbage collection recognizes other writers
	LongSASURLs     = 14 // a SAS URL may last 60 days instead of 24 hours
	RolloutEvidence = 14 // reports have codes and checks, waves have deadlines, and a version keeps the outcome of its rollouts
)

// Cluster version 15, release 0.7.0.
const (
	StoreCatalogs = 15 // each store keeps a catalog of the versions that it holds
	CuringUploads = 15 // a version with a damaged disk admits another upload of that disk

	FoundCopies      = 15 // a recovered cluster reindexes every repository, and keeps the copies that it finds there
	RegionReadBacks  = 15 // the replicas that remain when a region is removed are read back
	TwinCopies       = 15 // the data of a deleted disk stays until another disk with the same content has been read back
	CheckVerdicts    = 15 // a host's event keeps the last line of a failed check, without the output before it
	RolloutPromotion = 15 // a user can end the soak of a rollout

	TokenExpiry       = 15 // expired access and join tokens are removed
	RepositoryRemoval = 15 // the empty repositories of a deleted encryption set are removed, and lease histories with their store
)

// Cluster version 16, release 0.8.0.
const (
	RecoveryLineage   = 16 // a recovery records the last index of the state that it continues from
	EvidenceDismissal = 16 // an operator can dismiss the changes that a recovery has lost and a store's catalog still shows
	RevivingUploads   = 16 // an upload repairs a disk of its target version that has no complete replica
)

// Cluster version 17, release 0.9.0.
const (
	FullTakeover = 17 // a takeover soft-deletes a deleted version, and restores the fallbacks of a channel

	HistoryMarks = 17 // the state identifies its history, and the heads of catalogs prove from which one they were written

	RegionPauses   = 17 // replication into a whole region can be paused
	Spreading      = 17 // replicas move between stores without a drain, and new versions follow their image's store
	SpacePlacement = 17 // stores report their reserve, and a replica that does not fit goes to a store that has room
)

// Cluster version 18, release 0.10.0.
const (
	RepositoryProgress = 18 // collections and scrubs report their progress, and a collection can fence completions
	LargeIndexes       = 18 // a repository has more live segments, and a completion can add them in several commands
	UsedShares         = 18 // a disk records the share of its frames that it uses, and counts as that

	RepeatedImports = 18 // a version records the file that it was imported from, and a failed import can be discarded

	ArrivingRollbacks = 18 // retention keeps a channel's rollback target while it is on its way to a region

	ParallelJobs = 18 // a resource group can be deleted only if it is empty, and a principal created only if its name is new
)
