package v1

import "time"

// List is the body of every list response.
type List[T any] struct {
	Value []T `json:"value"`
}

// Gallery is a collection of image definitions.
type Gallery struct {
	Name        string            `json:"name"`
	ID          string            `json:"id,omitempty"` // ARM resource id
	Location    string            `json:"location"`     // home region
	Description string            `json:"description,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`
	// maximum age of the state that a partitioned region serves; 0: unlimited
	MaxStale float64   `json:"maxStaleSeconds,omitempty"`
	Created  time.Time `json:"created,omitzero"`
	Updated  time.Time `json:"updated,omitzero"`
	ETag     string    `json:"etag,omitempty"`

	SoftDelete     *bool `json:"softDelete,omitempty"`     // keep deleted versions restorable; unchanged if absent
	SoftDeleteDays *int  `json:"softDeleteDays,omitempty"` // for how long; default 7
}

// Version is an image version, with its disks and target regions.
type Version struct {
	Gallery                 string            `json:"gallery"`
	Image                   string            `json:"image"`
	Name                    string            `json:"name"`         // Major.Minor.Patch
	ID                      string            `json:"id,omitempty"` // ARM resource id
	Location                string            `json:"location"`
	Disks                   []Disk            `json:"disks"`
	Imports                 []Import          `json:"imports,omitempty"`     // disks still to be imported
	App                     *App              `json:"application,omitempty"` // of a version of an application
	TargetRegions           []TargetRegion    `json:"targetRegions"`
	ReplicaCount            int               `json:"replicaCount,omitempty"`       // default for regions that set none; default 1
	StorageClass            string            `json:"storageAccountType,omitempty"` // default Standard_LRS
	Priority                string            `json:"priority,omitempty"`           // of its replication: high, normal (default) or low
	ExcludeFromLatest       bool              `json:"excludeFromLatest,omitempty"`
	EndOfLife               *time.Time        `json:"endOfLifeDate,omitempty"`
	AllowDeletionOfReplicas bool              `json:"allowDeletionOfReplicatedLocations,omitempty"`
	BlockDeletionBeforeEOL  bool              `json:"blockDeletionBeforeEndOfLife,omitempty"`
	Tags                    map[string]string `json:"tags,omitempty"`
	State                   string            `json:"state,omitempty"` // aggregated: Unknown, InProgress, Completed, Failed
	Published               time.Time         `json:"published,omitzero"`
	Updated                 time.Time         `json:"updated,omitzero"`
	ETag                    string            `json:"etag,omitempty"`

	Quarantine *Violation `json:"quarantine,omitempty"` // set while an operator hides it from consumers

	// These are read-only.
	Revocation *Revocation      `json:"revocation,omitempty"` // set while nobody may read it
	LatestIn   []string         `json:"latestIn,omitempty"`   // regions in which it is latest
	Channels   []VersionChannel `json:"channels,omitempty"`   // that resolve to it
	Warnings   []Warning        `json:"warnings,omitempty"`   // only in the response to a change
	BIOSOnly   bool             `json:"biosOnly,omitempty"`   // its imported OS disk is partitioned for a BIOS, without an EFI partition

	// PublishedBy is read-only: a principal's id, or the name of an operator token. Consumers of a shared gallery get neither
	// it nor PublishedByName.
	PublishedBy     string `json:"publishedBy,omitempty"`
	PublishedByName string `json:"publishedByName,omitempty"`

	// ImportedFile is read-only, and set if the version was imported from a file with a checksum.
	ImportedFile ImportedFile `json:"importedFile,omitzero"`

	// UnconfirmedRegions is only in the response to a revocation: the regions that may not know of it yet.
	UnconfirmedRegions []string `json:"unconfirmedRegions,omitempty"`
	// Hosts is only in the response to a revocation, and only if a host holds the version.
	Hosts *Holders `json:"hosts,omitempty"`
	// RevocationUndone is read-only: the Raft index at which a revocation was last undone.
	RevocationUndone uint64 `json:"revocationUndone,omitempty"`
	// FailedRollout is the channel on which the version's rollout has failed. Only its owner is told.
	FailedRollout string `json:"failedRollout,omitempty"`
	// SkippedByLatest is read-only: its failed rollout was aborted, so it is latest only where no other version can serve.
	// Setting a channel to the version ends that.
	SkippedByLatest bool `json:"skippedByLatest,omitempty"`
	// Outage is read-only, and set while complete replicas cannot be read. Only its owner is told.
	Outage *Outage `json:"outage,omitempty"`

	// ARM id of the set that encrypts the disks; immutable
	EncryptionSet string `json:"encryptionSet,omitempty" omitted:"for the default encryption"`
	Encrypted     bool   `json:"encrypted,omitempty"` // read-only: all disks are encrypted

	IgnoreDefaults bool `json:"ignoreDefaults,omitempty"` // write-only: do not complete a new version from its image's defaults
	// Inherit is write-only: a new version takes the regions and the encryption set that neither the request nor the image's
	// defaults name from the image's newest release. IgnoreDefaults overrides it.
	Inherit bool `json:"inherit,omitempty"`
	// CreateRevoked is write-only: the reason for which a new version starts out revoked. It needs cluster version 16.
	CreateRevoked string `json:"createRevoked,omitempty" omitted:"for a version that is not revoked"`
	// ReplacesImport is write-only: the etag of a replaceable import. The version is created in its place, and keeps the
	// settings that the request leaves empty.
	ReplacesImport string `json:"replacesImport,omitempty"`

	DownloadCount  int64     `json:"downloadCount,omitempty"` // read-only; up to 10 seconds behind
	LastDownloaded time.Time `json:"lastDownloaded,omitzero"` // read-only
}

// App is what a version of an application has beside its package (LUN 0) and default configuration (LUN 1).
type App struct {
	Install     string `json:"install"`
	Remove      string `json:"remove"`
	Update      string `json:"update,omitempty"`
	PackageFile string `json:"packageFileName,omitempty"`
	ConfigFile  string `json:"configFileName,omitempty"`
	// RerunAfterReboot is scriptBehaviorAfterReboot "Rerun" in ARM.
	RerunAfterReboot bool `json:"rerunAfterReboot,omitempty"`
}

// VersionPatch changes the fields that are present. AllowDeletionOfReplicas takes effect in the same write.
// ExcludeFromLatest also clears the flags of the regions, except those that TargetRegions sets.
type VersionPatch struct {
	TargetRegions           *[]TargetRegion    `json:"targetRegions,omitempty"`
	ReplicaCount            *int               `json:"replicaCount,omitempty"`
	Priority                *string            `json:"priority,omitempty"`
	ExcludeFromLatest       *bool              `json:"excludeFromLatest,omitempty"`
	EndOfLife               *time.Time         `json:"endOfLifeDate,omitempty"`
	AllowDeletionOfReplicas *bool              `json:"allowDeletionOfReplicatedLocations,omitempty"`
	BlockDeletionBeforeEOL  *bool              `json:"blockDeletionBeforeEndOfLife,omitempty"`
	Tags                    *map[string]string `json:"tags,omitempty"`
	// AllowRemoval permits dropping completed replicas in this request only. It is not stored.
	AllowRemoval bool `json:"allowRemoval,omitempty"`
	// ImportedFile records a file that has the version's content, if it has recorded none. It needs cluster version 19.
	ImportedFile *ImportedFile `json:"importedFile,omitempty"`
}

// Disk is one disk of a version. In a PUT, the field Disk is the id of an uploaded disk.
type Disk struct {
	LUN    int    `json:"lun"` // -1 is the OS disk
	Disk   string `json:"disk"`
	Size   int64  `json:"size,omitempty"`   // guest bytes
	Data   int64  `json:"data,omitempty"`   // guest bytes, excluding holes
	Root   string `json:"root,omitempty"`   // identity of the content
	SHA256 string `json:"sha256,omitempty"` // digest of the whole disk, if the publisher supplied or requested one

	Encrypted   bool   `json:"encrypted,omitempty"`   // read-only
	HostCaching string `json:"hostCaching,omitempty"` // write-only and immutable: None (default), ReadOnly or ReadWrite
}

// Import is a disk that a node fetches for a version. A PUT gives its URI. Responses omit that, because it may hold a
// signature.
type Import struct {
	LUN      int    `json:"lun"`
	URI      string `json:"uri,omitempty"`
	Account  string `json:"storageAccount,omitempty"` // name of the one among imports.accounts that the URI belongs to
	Checksum string `json:"checksum,omitempty"`       // sha256:HEX or sha512:HEX of the file as downloaded
	Member   string `json:"member,omitempty"`         // the disk's name in an archive
	AsIs     bool   `json:"asIs,omitempty"`           // do not unpack the file or check that it is a disk
	Reason   string `json:"reason,omitempty"`         // why it failed; write the version again to retry
	Message  string `json:"message,omitempty"`
	// Replaceable is read-only: the import has failed, and the cluster accepts a version with replacesImport.
	Replaceable bool `json:"replaceable,omitempty"`
}

// ImportedFile identifies the file that a version was imported from.
type ImportedFile struct {
	Checksum string `json:"checksum,omitempty"` // sha256:HEX or sha512:HEX of the file as downloaded
	Member   string `json:"member,omitempty"`   // the disk's name in an archive
	AsIs     bool   `json:"asIs,omitempty"`     // the file was not unpacked
}

// TargetRegion is a region that a version is replicated to.
type TargetRegion struct {
	Name              string `json:"name"`
	ReplicaCount      int    `json:"regionalReplicaCount,omitempty"`
	StorageClass      string `json:"storageAccountType,omitempty"`
	ExcludeFromLatest *bool  `json:"excludeFromLatest,omitempty"` // if set, overrides the version's flag
	Priority          string `json:"priority,omitempty"`          // if set, overrides the version's priority
}

// Region is a site with its own nodes and stores.
type Region struct {
	Name   string  `json:"name"`
	Stores []Store `json:"stores"`
	Nodes  int     `json:"nodes"`
	Limits []Limit `json:"limits,omitempty"` // the bandwidth limits that name it or one of its nodes

	Distances  []Distance        `json:"distances,omitempty"`  // configured link costs to other regions
	Collection *RegionCollection `json:"collection,omitempty"` // absent until garbage collection has first started
	Check      *RegionCheck      `json:"check,omitempty"`      // absent until a scheduled scrub has first started

	Restricted bool `json:"restricted,omitempty"` // subscriptions need approval to store data here
	Witness    bool `json:"witness,omitempty"`    // it has only witnesses, so it stores no images

	Paused *Pause `json:"paused,omitempty"` // set while all replication into it is paused
}

// Store is one bucket or directory of a region.
type Store struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	Zone      string    `json:"zone,omitempty"`
	Class     string    `json:"class"`           // standard, premium
	Kind      string    `json:"kind"`            // filesystem, s3
	State     string    `json:"state"`           // ok, full (reads work, but writes do not), unavailable, forbidden
	Cause     string    `json:"cause,omitempty"` // why it is not ok, if a node can tell: noSpace, denied, failing or silent
	Draining  bool      `json:"draining,omitempty"`
	Reason    string    `json:"reason,omitempty"`
	Total     int64     `json:"totalBytes,omitempty"` // 0 if unknown
	Free      int64     `json:"freeBytes,omitempty"`
	Reserve   int64     `json:"reserveBytes,omitempty"` // the part of freeBytes that image data must not use
	Abilities any       `json:"abilities,omitempty"`
	Checked   time.Time `json:"checked,omitzero"`

	// Unreachable says that all nodes of a store that is still ok or full are down. They may only be restarting.
	Unreachable bool `json:"unreachable,omitempty"`
}

// RegionRemoved lists what was lost with a region.
type RegionRemoved struct {
	NoSource []string `json:"noSource,omitempty"` // versions without any replica, as g/i/v; at most 100
	// Resources lists all that have no complete replica left in the cluster, and the snapshots that were in the region.
	Resources []AffectedResource `json:"resources,omitempty"`
}

// Snapshot is a named disk in a resource group, from which versions can be created.
type Snapshot struct {
	ResourceGroup string            `json:"resourceGroup"`
	Name          string            `json:"name"`
	ID            string            `json:"id,omitempty"` // ARM resource id
	Location      string            `json:"location,omitempty"`
	OSType        string            `json:"osType,omitempty"`           // Linux, Windows
	Generation    string            `json:"hyperVGeneration,omitempty"` // V1, V2
	Disk          string            `json:"disk,omitempty"`             // id of an uploaded disk
	Size          int64             `json:"size,omitempty"`             // guest bytes
	State         string            `json:"state,omitempty"`            // Creating, Succeeded, Failed
	Reason        string            `json:"reason,omitempty"`
	Tags          map[string]string `json:"tags,omitempty"`
	Created       time.Time         `json:"created,omitzero"`
	ETag          string            `json:"etag,omitempty"`
}

// AppActions is what a machine needs, beside the version, to run an application's scripts.
type AppActions struct {
	OSType        string         `json:"osType"`
	CustomActions []CustomAction `json:"customActions,omitempty"` // the definition's, then the version's, which win
}

// CustomAction is a named script of an application.
type CustomAction struct {
	Name        string            `json:"name"`
	Script      string            `json:"script"`
	Description string            `json:"description,omitempty"`
	Parameters  []ActionParameter `json:"parameters,omitempty"`
}

// ActionParameter is an input of a CustomAction.
type ActionParameter struct {
	Name         string `json:"name"`
	Type         string `json:"type,omitempty"`
	Required     bool   `json:"required,omitempty"`
	DefaultValue string `json:"defaultValue,omitempty"`
	Description  string `json:"description,omitempty"`
}
