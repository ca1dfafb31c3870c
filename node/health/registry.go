package health

import (
	"time"

	v1 "loggia/api/v1"
)

const (
	failed  = v1.SeverityFailed
	warning = v1.SeverityWarning

	monitoring = "operations/monitoring.md#"
	nodes      = "operations/nodes.md#"
	stores     = "operations/stores.md#"

	// restartTime is how long a node may be unreachable, and the cluster without a leader, during a normal restart.
	restartTime = time.Minute
	// rotationTime is how long a script may take between the steps of a key rotation.
	rotationTime = 5 * time.Minute
)

// The problems of nodes and of Raft.
var (
	NoLeader = register(Kind{
		Code:     "no-leader",
		Check:    "quorum",
		Severity: failed,
		Meaning:  "The responding node knows no leader",
		Runbook:  monitoring + "no-leader",
		Alert:    "LoggiaNoLeader",
		Remedy:   "Start or reconnect a majority of the voters.",
		first:    true,
		logDelay: restartTime,
	})
	NodeDown = register(Kind{
		Code:     "node-down",
		Check:    "gossip",
		Severity: warning,
		Meaning:  "A node is unreachable",
		Runbook:  monitoring + "a-node-is-down",
		Alert:    "LoggiaNodeDown",
		Remedy:   "Check its process, and its network for TCP and UDP.",
		reach:    sameNode,
		first:    true,
		logDelay: restartTime,
	})
	LinkDown = register(Kind{
		Code:     "link-down",
		Check:    "network",
		Severity: warning,
		Meaning:  "A running node cannot reach the TLS port of another",
		Runbook:  monitoring + "a-link-between-nodes-is-down",
		Alert:    "LoggiaLinkDown",
		Remedy:   "Check the routes and firewalls between the two nodes.",
		reach:    sameNode,
		logDelay: restartTime,
	})
	QuorumAtRisk = register(Kind{
		Code:     "quorum-at-risk",
		Check:    "quorum",
		Severity: warning,
		Meaning:  "A voter is unreachable, and the loss of another would stop writes",
		Runbook:  monitoring + "the-quorum-is-at-risk",
		Follows:  []*Kind{NodeDown, LinkDown},
		first:    true,
		logDelay: restartTime,
	})
	DiskStalled = register(Kind{
		Code:     "disk-stalled",
		Check:    "disk write",
		Severity: failed,
		Meaning:  "A node waits for its data disk",
		Runbook:  monitoring + "a-data-disk-is-slow",
		reach:    sameNode,
	})
	DiskSlow = register(Kind{
		Code:     "disk-slow",
		Check:    "disk write",
		Severity: warning,
		Meaning:  "The syncs of the leader's data disk take seconds",
		Runbook:  monitoring + "a-data-disk-is-slow",
		Remedy:   "Check the disk of the leader's data directory, or move the leadership.",
	})
	LeaderStalled = register(Kind{
		Code:     "leader-stalled",
		Check:    "leader",
		Severity: failed,
		Meaning:  "The leader cannot commit",
		Runbook:  monitoring + "a-link-between-nodes-stalls",
		Follows:  []*Kind{DiskStalled},
	})
	FollowerStalled = register(Kind{
		Code:     "follower-stalled",
		Check:    "follower",
		Severity: failed,
		Meaning:  "A node receives heartbeats, but no Raft entries",
		Runbook:  monitoring + "a-link-between-nodes-stalls",
		Follows:  []*Kind{DiskStalled, LeaderStalled},
	})
	LinkStalled = register(Kind{
		Code:     "link-stalled",
		Check:    "link",
		Severity: warning,
		Meaning:  "Large messages of a former leader do not arrive",
		Runbook:  monitoring + "a-link-between-nodes-stalls",
	})
	Divergence = register(Kind{
		Code:     "divergence",
		Check:    "divergence",
		Severity: warning,
		Meaning:  "Nodes disagree about the state",
		Runbook:  nodes + "nodes-disagree-about-the-state",
	})
	OutdatedState = register(Kind{
		Code:     "outdated-state",
		Check:    "history",
		Severity: failed,
		Meaning:  "A node holds downloads and writes, because it has proof of a newer history",
		Runbook:  nodes + "a-node-has-an-outdated-state",
	})
	UpgradePending = register(Kind{
		Code:     "upgrade-pending",
		Check:    "upgrade",
		Severity: failed,
		Meaning:  "A node serves nothing until all members run its release",
		Runbook:  "operations/upgrades.md#upgrade-all-nodes-at-once",
		first:    true,
	})
	OpenFiles = register(Kind{
		Code:     "open-files",
		Check:    "files",
		Severity: failed,
		Meaning:  "A node has too many open files",
		Runbook:  monitoring + "a-node-has-too-many-open-files",
	})
	DataDiskLow = register(Kind{
		Code:     "data-disk-low",
		Check:    "disk",
		Severity: warning,
		Meaning:  "A data disk is nearly full",
		Runbook:  monitoring + "a-data-disk-is-nearly-full",
		Alert:    "LoggiaDataDiskNearlyFull",
	})
	DiskCache = register(Kind{
		Code:     "disk-cache",
		Check:    "disk cache",
		Severity: warning,
		Meaning:  "A node's disk cache does not work",
		Runbook:  monitoring + "a-disk-cache-does-not-work",
	})
	FileDamaged = register(Kind{
		Code:     "file-damaged",
		Check:    "data directory",
		Severity: warning,
		Meaning:  "A node cannot replace a damaged file",
		Runbook:  nodes + "a-file-cannot-be-replaced",
	})
	ClusterKey = register(Kind{
		Code:     "cluster-key",
		Check:    "cluster keys",
		Severity: warning,
		Meaning:  "A CA key or gossip key is damaged",
		Runbook:  nodes + "a-key-cannot-be-opened",
	})
	BackupFailed = register(Kind{
		Code:     "backup-failed",
		Check:    "backup",
		Severity: warning,
		Meaning:  "A node's last scheduled backup failed",
		Runbook:  "operations/recovery.md#scheduled-backups",
		reach:    sameNode,
	})
	BackupOverdue = register(Kind{
		Code:     "backup-overdue",
		Check:    "backup",
		Severity: failed,
		Meaning:  "The newest scheduled backup is too old",
		Runbook:  "operations/recovery.md#scheduled-backups",
		Alert:    "LoggiaBackupOverdue",
		Follows:  []*Kind{NodeDown, BackupFailed},
	})
	BackupUnencrypted = register(Kind{
		Code:     "backup-unencrypted",
		Check:    "backup",
		Severity: warning,
		Meaning:  "A node writes unencrypted backups, while another one encrypts",
		Runbook:  "operations/recovery.md#encrypted-backups",
	})
	BackupExposed = register(Kind{
		Code:     "backup-exposed",
		Check:    "backup",
		Severity: warning,
		Meaning:  "Unencrypted backups are in a store's bucket or directory",
		Runbook:  "operations/recovery.md#backups-inside-a-store",
	})
)

// The problems of stores and of the data in them.
var (
	StoreDown = register(Kind{
		Code:     "store-down",
		Check:    "store",
		Severity: failed,
		Meaning:  "A store is unavailable or denies access",
		Runbook:  monitoring + "a-store-is-down",
		Alert:    "LoggiaStoreDown",
		Follows:  []*Kind{NodeDown, LinkDown},
		reach:    sameStore,
	})
	StoreUnopened = register(Kind{
		Code:     "store-unopened",
		Check:    "store-open",
		Severity: failed,
		Meaning:  "A node cannot open a store in its configuration",
		Runbook:  monitoring + "a-store-is-down",
		Follows:  []*Kind{StoreDown},
	})
	StoreFull = register(Kind{
		Code:     "store-full",
		Check:    "store",
		Severity: failed,
		Meaning:  "A store has no space",
		Runbook:  stores + "a-store-is-full",
		Alert:    "LoggiaStoreFull",
		reach:    sameStore,
	})
	StoreReadOnly = register(Kind{
		Code:     "store-read-only",
		Check:    "store",
		Severity: failed,
		Meaning:  "A store denies or fails writes",
		Runbook:  stores + "a-store-is-read-only",
		Alert:    "LoggiaStoreFull",
		reach:    sameStore,
	})
	StoreLow = register(Kind{
		Code:     "store-low",
		Check:    "store",
		Severity: warning,
		Meaning:  "Less than 10% of a store is free",
		Runbook:  stores + "a-store-is-full",
	})
	StoreDamaged = register(Kind{
		Code:     "store-damaged",
		Check:    "store",
		Severity: failed,
		Meaning:  "A store has damaged replicas",
		Runbook:  stores + "corruption-and-repair",
		Alert:    "LoggiaReplicaDamaged",
		Remedy:   "They heal from intact copies in other stores, unless checks.repair is off.",
		reach:    sameStore,
	})
	BucketSetting = register(Kind{
		Code:     "bucket-setting",
		Check:    "store",
		Severity: warning,
		Meaning:  "A bucket has a harmful setting",
		Runbook:  stores + "the-probe",
	})
	ReadsFail = register(Kind{
		Code:     "reads-fail",
		Check:    "store-reads",
		Severity: failed,
		Meaning:  "One node cannot read a store that others can",
		Runbook:  monitoring + "reads-of-a-store-fail-or-are-slow",
		reach:    sameStore,
	})
	WritesFail = register(Kind{
		Code:     "writes-fail",
		Check:    "store-writes",
		Severity: failed,
		Meaning:  "One node cannot write to a store that others can",
		Runbook:  stores + "one-node-cannot-write",
		reach:    sameStore,
	})
	ReadsSlow = register(Kind{
		Code:     "reads-slow",
		Check:    "store-reads",
		Severity: warning,
		Meaning:  "Reads of image data are slow",
		Runbook:  monitoring + "reads-of-a-store-fail-or-are-slow",
	})
	KeyUnavailable = register(Kind{
		Code:     "key-unavailable",
		Check:    "encryption",
		Severity: failed,
		Meaning:  "A region cannot unwrap a data key",
		Runbook:  "operations/encryption.md#when-a-key-is-unavailable",
		Alert:    "LoggiaEncryptionKeyUnavailable",
		reach:    sameRegion,
	})
	KeyInDataDirectory = register(Kind{
		Code:     "key-in-data-directory",
		Check:    "key file",
		Severity: warning,
		Meaning:  "A region's key file would be lost with a node's data directory",
		Runbook:  "operations/encryption.md#move-a-key-out-of-the-data-directory",
		Follows:  []*Kind{KeyUnavailable},
	})
	RegionPaused = register(Kind{
		Code:     "region-paused",
		Check:    "pause",
		Severity: warning,
		Meaning:  "All replication into a region is paused",
		Runbook:  "operations/sites.md#pause-a-region",
	})
	DrainBlocked = register(Kind{
		Code:     "drain-blocked",
		Check:    "store",
		Severity: warning,
		Meaning:  "A store cannot drain",
		Runbook:  stores + "drain-a-store",
	})
	CatalogBehind = register(Kind{
		Code:     "catalog-behind",
		Check:    "catalog",
		Severity: warning,
		Meaning:  "A store's catalog is behind the cluster state",
		Runbook:  "operations/rescue.md#when-a-catalog-is-behind",
		Follows:  []*Kind{StoreDown, StoreFull, StoreReadOnly},
	})
	GCStopped = register(Kind{
		Code:     "gc-stopped",
		Check:    "gc-stopped",
		Severity: warning,
		Meaning:  "Garbage collection has stopped",
		Runbook:  monitoring + "garbage-collection-has-stopped",
		Alert:    "LoggiaGarbageCollectionStopped",
		Follows:  []*Kind{StoreDown, ReadsFail},
		Remedy:   "Deleted data keeps its space. Remove the cause before the next run.",
	})
	ScrubFailed = register(Kind{
		Code:     "scrub-failed",
		Check:    "scrub",
		Severity: warning,
		Meaning:  "A scrub failed or left damage",
		Runbook:  "operations/maintenance.md#scrubs",
		Follows:  []*Kind{StoreDown, ReadsFail, StoreDamaged},
		Remedy:   "Remove the cause before the next scrub.",
	})
	ReplicationStuck = register(Kind{
		Code:     "replication-stuck",
		Check:    "replication",
		Severity: warning,
		Meaning:  "Replicas make no progress",
		Runbook:  monitoring + "replication-is-stuck",
		Alert:    "LoggiaReplicationStuck",
		Follows:  []*Kind{StoreDown, StoreFull, StoreReadOnly},
		Remedy:   "Check the stores, and the network to the source.",
	})
	DataUnreadable = register(Kind{
		Code:     "data-unreadable",
		Check:    "data",
		Severity: failed,
		Meaning:  "A version or snapshot has no readable replica",
		Runbook:  stores + "corruption-and-repair",
		Alert:    "LoggiaVersionUnreadable",
		Follows:  []*Kind{StoreDown, KeyUnavailable, StoreDamaged},
		Remedy:   "Bring back a store or key that it needs. If no store has its data intact, publish the image again.",
		plural:   "versions and snapshots have no readable replica",
	})
	DataDamaged = register(Kind{
		Code:     "data-damaged",
		Check:    "data",
		Severity: warning,
		Meaning:  "A version or snapshot has a damaged replica",
		Runbook:  stores + "corruption-and-repair",
		Alert:    "LoggiaVersionDamaged",
		Follows:  []*Kind{StoreDamaged},
		Remedy:   "It heals from intact copies of its data.",
		plural:   "versions and snapshots are damaged",
	})
	UploadIdle = register(Kind{
		Code:     "upload-idle",
		Check:    "upload",
		Severity: warning,
		Meaning:  "An unfinished upload holds space",
		Runbook:  monitoring + "an-upload-was-abandoned",
		Alert:    "LoggiaUploadAbandoned",
		plural:   "uploads are idle",
	})
)

// The problems that last until an operator ends them.
var (
	LaterChanges = register(Kind{
		Code:     "later-changes",
		Check:    "takeover",
		Severity: warning,
		Meaning:  "The stores know of changes that the recovered cluster lacks",
		Runbook:  "operations/recovery.md#after-a-recovery",
	})
	DownloadsHeld = register(Kind{
		Code:     "downloads-held",
		Check:    "downloads",
		Severity: warning,
		Meaning:  "Downloads are held after a recovery",
		Runbook:  "operations/recovery.md#holding-downloads",
	})
	ExpiryHeld = register(Kind{
		Code:     "expiry-held",
		Check:    "expiry",
		Severity: warning,
		Meaning:  "Expiry is held",
		Runbook:  "operations/maintenance.md#expiry-is-held",
		Alert:    "LoggiaExpiryHeld",
	})
	RotationPrepared = register(Kind{
		Code:     "rotation-prepared",
		Check:    "new CA",
		Severity: warning,
		Meaning:  "A new CA is prepared, and the old one is still in use",
		Runbook:  "operations/certificates.md#an-unfinished-rotation",
		Alert:    NoAlert, // clients may take weeks to get the new CA
		logDelay: rotationTime,
	})
	RotationUnfinished = register(Kind{
		Code:     "rotation-unfinished",
		Check:    "rotation",
		Severity: warning,
		Meaning:  "A replaced or exposed CA, or a second gossip key, is still accepted",
		Runbook:  "operations/certificates.md#an-unfinished-rotation",
		logDelay: rotationTime,
	})
	GCOff = register(Kind{
		Code:     "gc-off",
		Check:    "gc",
		Severity: warning,
		Meaning:  "Garbage collection is off",
		Runbook:  "operations/recovery.md#after-a-recovery",
	})
)

// The problems of releases.
var (
	HostsRevoked = register(Kind{
		Code:     "hosts-revoked",
		Check:    "hosts",
		Severity: warning,
		Meaning:  "Hosts hold a revoked version",
		Runbook:  monitoring + "hosts-hold-a-revoked-version",
		Alert:    "LoggiaHostsHoldRevokedVersion",
		Remedy:   "Restore their agents, or remove the version there.",
		plural:   "subscriptions have hosts with a revoked version",
	})
	HostsFailed = register(Kind{
		Code:     "hosts-failed",
		Check:    "hosts",
		Severity: warning,
		Meaning:  "Hosts cannot get or install their release",
		Runbook:  monitoring + "hosts-are-failing",
		Alert:    "LoggiaHostsFailing",
		Remedy:   "Correct the cause on each host, or roll the channel back.",
		plural:   "subscriptions have failed hosts",
	})
	RolloutStopped = register(Kind{
		Code:     "rollout-stopped",
		Check:    "rollout",
		Severity: warning,
		Meaning:  "A rollout is halted, has aborted itself or was paused by a restore",
		Runbook:  monitoring + "a-rollout-is-halted",
		Alert:    "LoggiaRolloutHalted",
		Remedy:   "Resume or abort it.",
		plural:   "rollouts have stopped",
	})
	RolloutStuck = register(Kind{
		Code:     "rollout-stuck",
		Check:    "rollout-stuck",
		Severity: warning,
		Meaning:  "A running rollout cannot progress",
		Runbook:  "reference/rollouts.md#stuck-rollouts",
		Remedy:   "Remove the cause, pin the hosts that hold it up, or abort it.",
		plural:   "rollouts are stuck",
	})
	MirrorFailing = register(Kind{
		Code:     "mirror-failing",
		Check:    "mirror",
		Severity: warning,
		Meaning:  "A mirror does not keep its image current",
		Runbook:  "operations/troubleshooting.md#a-mirror-is-failing",
		Alert:    "LoggiaMirrorFailing",
		Remedy:   "Remove the cause, then check the mirror again.",
		plural:   "mirrors are not current",
	})
	FeedDigests = register(Kind{
		Code:     "feed-digests",
		Check:    "feeds",
		Severity: warning,
		Meaning:  "Feeds omit versions whose digests cannot be computed",
		Alert:    "LoggiaFeedDigestsFailing",
		Runbook:  "operations/troubleshooting.md#feed-digests-cannot-be-computed",
	})
	RetentionBlocked = register(Kind{
		Code:     "retention-blocked",
		Check:    "retention",
		Severity: warning,
		Meaning:  "A retention policy is blocked",
		Runbook:  "reference/retention.md#when-a-policy-is-blocked",
		Follows:  []*Kind{NodeDown},
		plural:   "definitions have a blocked retention policy",
		Remedy:   "Bring the region back and let it catch up, or remove its lost nodes and take it off the versions.",
	})
	NoLatest = register(Kind{
		Code:     "no-latest",
		Check:    "latest",
		Severity: warning,
		Meaning:  "A definition has no latest version in a region",
		Runbook:  "reference/channels.md#warnings",
		Alert:    NoAlert,
		Remedy:   "Publish a version, or include one again.",
		plural:   "definitions have no latest version in some region",
	})
)
