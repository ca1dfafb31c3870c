package v1

import "time"

// Status is an overview of the cluster.
type Status struct {
	Cluster      string          `json:"cluster"`
	Tenant       string          `json:"tenant"`       // the default one
	Subscription string          `json:"subscription"` // the default one
	Region       string          `json:"region"`       // of the responding node
	Node         string          `json:"node"`
	Version      string          `json:"version"`
	Leader       string          `json:"leader,omitempty"` // node id; empty: none known
	Applied      uint64          `json:"appliedIndex"`
	StateAge     float64         `json:"stateAge,omitempty"` // seconds since the state was known to be current; set only without a leader
	Regions      []Region        `json:"regions"`
	Members      []Member        `json:"members"`
	Versions     []VersionStatus `json:"versions"`
	Limits       []Limit         `json:"limits,omitempty"`
	Problems     []Problem       `json:"problems,omitempty"` // in order of cause

	Summary *VersionSummary `json:"summary,omitempty"` // on the first page, unless versions=none
	Next    string          `json:"next,omitempty"`    // StatusQuery.After for the next page; empty on the last

	ClusterTime time.Time `json:"clusterTime,omitzero"` // the time that deadlines are based on

	ClusterVersion    uint32   `json:"clusterVersion,omitempty"`    // the log format and apply rules in use
	MaxClusterVersion uint32   `json:"maxClusterVersion,omitempty"` // the newest that the responding node supports
	VersionHeldBy     []string `json:"versionHeldBy,omitempty"`     // IDs of the nodes that hold it where it is

	NoBackups bool `json:"noBackups,omitempty"` // no node has a destination for scheduled backups
}

// VersionStatus describes every replica of a version.
type VersionStatus struct {
	Gallery string         `json:"gallery"`
	Image   string         `json:"image"`
	Name    string         `json:"name"`
	State   string         `json:"state"` // Unknown, InProgress, Completed, Failed
	Size    int64          `json:"size"`  // guest bytes, all disks
	Regions []RegionStatus `json:"regions"`

	StateAge float64 `json:"stateAge,omitempty"` // as that of Status; not in events

	// State describes only replication. A version with a Revocation is refused to everyone, and one with a Quarantine
	// to the consumers of its gallery.
	Revocation *Revocation `json:"revocation,omitempty"`
	Quarantine *Violation  `json:"quarantine,omitempty"`

	Outage *Outage `json:"outage,omitempty"`

	// Why a disk import failed. Write the version again to retry.
	Reason    string `json:"reason,omitempty"`
	LastError string `json:"lastError,omitempty"`

	Imports []ImportStatus `json:"imports,omitempty"` // the disks that are still being imported
}

// ImportStatus is the progress of a disk's import. Its figures describe the current step, and start again with the next.
type ImportStatus struct {
	LUN       int     `json:"lun"`
	Region    string  `json:"region"` // the version's home region, which imports it
	Step      string  `json:"step"`   // such as "downloading" or "storing"
	Done      int64   `json:"bytesDone"`
	Total     int64   `json:"bytesTotal,omitempty"` // 0 if unknown
	Rate      float64 `json:"bytesPerSecond,omitempty"`
	ETA       float64 `json:"etaSeconds,omitempty"`
	LastError string  `json:"lastError,omitempty"` // why the step is "retrying"
}

// The steps of an ImportStatus. An import skips those that it does not need. More may be added.
const (
	ImportUnreported  = "no report yet" // no node has started it, or that node is unreachable
	ImportQueued      = "waiting for a slot"
	ImportOpening     = "opening the source"
	ImportDownloading = "downloading"
	ImportVerifying   = "verifying"
	ImportUnpacking   = "unpacking"
	ImportStoring     = "storing"
	ImportRetrying    = "retrying"
)

// Outage says that complete replicas of a version cannot be read now, because their store or key is unavailable. They
// count as Failed in all other fields, and return without a transfer.
type Outage struct {
	Regions        []string `json:"regions"`            // that have such a replica
	Cause          string   `json:"cause"`              // in the first of them
	ServedBy       []string `json:"servedBy,omitempty"` // the regions that can read all disks; none if it is revoked
	StateOtherwise string   `json:"stateOtherwise"`     // the version's state if those replicas could be read
}

// RegionStatus sums up a version in one region.
type RegionStatus struct {
	Region   string    `json:"region"`
	State    string    `json:"state"`    // Unknown, Replicating, Completed, Failed
	Progress int       `json:"progress"` // percent, whole number
	Replicas []Replica `json:"replicas"`
	Zones    int       `json:"zones,omitempty"` // with a standard store; only with ?reads=true

	Unavailable bool `json:"unavailable,omitempty"` // all its replicas are complete, but some are unavailable
	Offline     bool `json:"offline,omitempty"`     // all its nodes are down

	Serving *Serving `json:"serving,omitempty"` // only with ?reads=true
}

// Serving describes what a region has for serving the readers of a version.
type Serving struct {
	Stores int `json:"stores"` // in service, of the classes that the version uses
	Nodes  int `json:"nodes"`  // that serve those stores
	// CacheBytes is the smallest read cache of the nodes that responded, in memory or on disk. It is absent if none did.
	CacheBytes  *int64 `json:"cacheBytes,omitempty"`
	DirectReads bool   `json:"directReads,omitempty"` // clients may read from the stores without a node
}

// Replica is one copy of one disk of a version in one repository.
type Replica struct {
	Disk      string    `json:"disk"`
	LUN       int       `json:"lun"`
	Slot      int       `json:"slot"`
	Store     string    `json:"store"`
	State     string    `json:"state"` // Unknown, Replicating, Completed, Failed, Retiring
	Total     int64     `json:"bytesTotal"`
	Have      int64     `json:"bytesAlreadyThere"`
	Sent      int64     `json:"bytesSent"`
	Left      int64     `json:"bytesLeft"`
	Rate      float64   `json:"bytesPerSecond,omitempty"`
	ETA       float64   `json:"etaSeconds,omitempty"`
	Source    string    `json:"source,omitempty"`
	Node      string    `json:"node,omitempty"`
	Attempts  int       `json:"attempts,omitempty"`
	Reason    string    `json:"reason,omitempty"`
	LastError string    `json:"lastError,omitempty"`
	NextRetry time.Time `json:"nextRetry,omitzero"`
	Started   time.Time `json:"started,omitzero"`
	Finished  time.Time `json:"finished,omitzero"`
	Age       float64   `json:"ageSeconds,omitempty"` // age of the live progress; 0 if it is current

	ETANote  string          `json:"etaNote,omitempty"`     // assumptions of the ETA
	Step     string          `json:"step,omitempty"`        // what happens now, or next: "copying", "waiting for a slot", "retry", "paused"
	StepAt   time.Time       `json:"stepAt,omitzero"`       // time of the step, if known
	Sources  []ReplicaSource `json:"sources,omitempty"`     // in use, or tried by this attempt
	Retries  int             `json:"retries,omitempty"`     // repeated requests in this attempt
	Wasted   int64           `json:"bytesWasted,omitempty"` // received and discarded
	Priority string          `json:"priority,omitempty"`    // high, low; empty: normal
	Paused   *Pause          `json:"paused,omitempty"`

	// Compressed is the size that the disk counts as in quotas. bytesTotal also has the unused parts of reused frames.
	Compressed int64 `json:"bytesCompressed,omitempty"`

	SentLocally int64 `json:"bytesSentLocally,omitempty"` // the part of bytesSent that did not come from another region

	// UpperBound says that deduplication or deltas may need fewer bytes than bytesLeft, and less time than etaSeconds.
	UpperBound    bool  `json:"upperBound,omitempty"`
	SavedByDeltas int64 `json:"bytesSavedByDeltas,omitempty"` // the part of bytesAlreadyThere, while the transfer runs

	// Unavailable says that it is complete, and Failed only while its store or key is unavailable. LastError says why.
	Unavailable bool `json:"unavailable,omitempty"`

	// ReadingBack says that it is complete, and that a node is verifying the stored data that its upload has reused.
	ReadingBack bool `json:"readingBack,omitempty"`

	Zone string `json:"zone,omitempty"` // of its store
	// Client reads since the region's nodes started, presigned URLs included. Only with ?reads=true.
	Reads     int64 `json:"reads,omitempty"`
	BytesRead int64 `json:"bytesRead,omitempty"`
}

// Event is one server-sent event of /v1/events. Type is also the event's name.
type Event struct {
	Type    string         `json:"type"` // "version" (Version has changed or made progress), "deleted" or "hello"
	Version *VersionStatus `json:"version,omitempty"`
	Key     string         `json:"key,omitempty"` // g/i/v
	// StateAge is set in "hello" events, and means the same as in Status.
	StateAge float64 `json:"stateAge,omitempty"`
}
