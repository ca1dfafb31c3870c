package v1

import "time"

// Collection is the state of garbage collection in one repository. Bytes are stored bytes.
type Collection struct {
	Region     string `json:"region"`
	Store      string `json:"store"` // name
	Slot       int    `json:"slot"`
	Domain     string `json:"domain"`
	Collecting string `json:"collecting,omitempty"` // node that runs it
	// State is Never, Waiting (objects are marked and the grace period is running), Done, DryRun or Stopped.
	State   string    `json:"state"`
	Reason  string    `json:"reason,omitempty"` // why it stopped
	Message string    `json:"message,omitempty"`
	Held    bool      `json:"held,omitempty"` // waits for an operator
	Began   time.Time `json:"began,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`

	Objects        int64 `json:"objects"`
	Bytes          int64 `json:"bytes"`
	Live           int64 `json:"bytesLive"`
	GarbageObjects int64 `json:"garbageObjects"`
	GarbageBytes   int64 `json:"garbageBytes"`
	Unexplained    int64 `json:"unexplainedPacks"`
	Compacted      int64 `json:"bytesCompacted"`
	Written        int64 `json:"bytesWritten"`

	Asked    uint64 `json:"asked,omitempty"`    // the newest request
	Answered uint64 `json:"answered,omitempty"` // the newest request that a run has served

	Unerased string `json:"unerased,omitempty"`     // the packs that the last run, a purge, could not erase
	Kept     int    `json:"keptReplicas,omitempty"` // removed replicas that stay; RegionCollection.Kept names them

	EncryptionSet string `json:"encryptionSet,omitempty"` // ARM id of the set that owns the domain, if any
	// SetDeleted means that the domain's encryption set was deleted. The repository is removed once a run finds it empty.
	SetDeleted bool `json:"encryptionSetDeleted,omitempty"`

	More     bool         `json:"more,omitempty"`    // the last run reached a limit, and has left garbage to the next
	Progress WorkProgress `json:"progress,omitzero"` // of a run that has taken more than a few seconds

	// Defragmented counts the bytes of current versions that the last run rewrote in disk order. A dry run counts those
	// that a run would rewrite.
	Defragmented int64 `json:"bytesDefragmented,omitempty"`
	// DefragmentObstacle is why the run left scattered data as it is, or did not look for any: Disabled, Upgrading, Purge,
	// KeepsDeleted, NoSpace, Postponed, NoKey, Unreadable or RunLimit.
	DefragmentObstacle string `json:"defragmentObstacle,omitempty"`
}

// WorkProgress is the progress of a garbage collection or a scrub. It is updated every 30 s.
type WorkProgress struct {
	Store string `json:"store"` // name
	// Phase is Marking, Assigning, Defragmenting, Compacting, Listing, Verifying, Indexing or Deleting for a garbage
	// collection, and Reindexing, Indexing, Walking, Listing, Reading or Repairing for a scrub. A phase can recur.
	Phase string `json:"phase"`
	Done  int64  `json:"done"`
	Total int64  `json:"total,omitempty"` // absent if it is unknown
}

// Collections is the state of garbage collection.
type Collections struct {
	Off   bool         `json:"off"` // until an operator turns it on, as after a recovery
	Value []Collection `json:"value"`
}

// CollectRequest starts garbage collection in a region, or in one of its stores.
type CollectRequest struct {
	Region string `json:"region"`
	Store  string `json:"store,omitempty"` // name
	DryRun bool   `json:"dryRun,omitempty"`
	// Accept also deletes garbage that no delete, ended claim or compaction explains.
	Accept bool `json:"acceptUnexplained,omitempty"`
	// Purge repacks every pack that contains garbage.
	Purge bool `json:"purge,omitempty"`
}

// Collecting describes the garbage collection that a CollectRequest has started.
type Collecting struct {
	Request      uint64 `json:"request"`
	Repositories int    `json:"repositories"`
}

// CollectionSwitch turns garbage collection on or off in all regions.
type CollectionSwitch struct {
	Off bool `json:"off"`
}

// RegionCollection summarizes garbage collection in a region. Bytes are stored bytes, from each repository's latest
// run.
type RegionCollection struct {
	Ended   time.Time `json:"ended,omitzero"` // of the newest run
	Freed   int64     `json:"bytesFreed"`
	Waiting int64     `json:"bytesCondemned"` // marked for deletion after the grace period
	Running []string  `json:"running,omitempty"`
	// Stopped names the stores whose latest run stopped before it had deleted all garbage, with the reasons.
	Stopped []string `json:"stopped,omitempty"`
	// Kept names the versions and snapshots whose removed replicas stay until a remaining replica has been read back.
	Kept []string `json:"kept,omitempty"`

	Progress []WorkProgress `json:"progress,omitempty"` // of the runs that have taken more than a few seconds
}
