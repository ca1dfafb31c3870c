package v1

import "time"

// CheckRequest starts a scrub of a region's stores, which finds lost, damaged and orphaned objects.
type CheckRequest struct {
	Store  string `json:"store,omitempty"` // name; empty: all
	Quick  bool   `json:"quick,omitempty"` // existence and lengths only
	Repair bool   `json:"repair,omitempty"`
}

// CheckEvent is one line of the response. Type says which of the other fields is set.
type CheckEvent struct {
	Type     string         `json:"type"` // progress, finding, repaired, failed, done
	Store    string         `json:"store,omitempty"`
	Slot     int            `json:"slot,omitempty"`
	Domain   string         `json:"domain,omitempty"`
	Progress *CheckProgress `json:"progress,omitempty"`
	Finding  *CheckFinding  `json:"finding,omitempty"`
	Message  string         `json:"message,omitempty"`
}

// CheckProgress is the progress of the scrub of one repository.
type CheckProgress struct {
	Disks      int64 `json:"disks"`
	Packs      int64 `json:"packs"`
	PacksTotal int64 `json:"packsTotal"`
	Bytes      int64 `json:"bytes"`
	BytesTotal int64 `json:"bytesTotal"`

	Phase      string `json:"phase,omitempty"` // see WorkProgress
	DisksTotal int64  `json:"disksTotal,omitempty"`
}

// CheckFinding is one problem that a scrub has found.
type CheckFinding struct {
	Kind   string `json:"kind"` // lost, damaged, unindexed, orphaned, unknown
	Key    string `json:"key,omitempty"`
	Size   int64  `json:"size,omitempty"`
	Disk   string `json:"replica,omitempty"`
	Detail string `json:"detail,omitempty"`
}

// Bad reports whether the finding needs a repair or an operator. Orphans do not, since garbage collection deletes them.
func (f *CheckFinding) Bad() bool { return f.Kind != "orphaned" }

// RegionCheck summarizes a region's scheduled scrubs. The findings are those of each repository's latest pass.
type RegionCheck struct {
	Ended time.Time `json:"ended,omitzero"` // end of the latest scrub pass
	// End of the last full scrub cycle of the least recently scrubbed repository; absent if one has had none.
	Whole   time.Time `json:"whole,omitzero"`
	Percent float64   `json:"roundPercent"` // progress of the slowest scrub cycle
	Rounds  int64     `json:"rounds"`       // scrub cycles completed in every repository

	Packs     int64     `json:"packs"`
	ReadBytes int64     `json:"bytesRead"` // by the latest passes
	Lost      int64     `json:"lost"`
	Damaged   int64     `json:"damaged"`
	Unindexed int64     `json:"unindexed"`
	Unknown   int64     `json:"unknown"`
	Orphaned  int64     `json:"orphaned"`
	Repaired  int64     `json:"repaired"` // replicas repaired by the latest passes
	Repairs   int64     `json:"repairs"`  // replicas repaired by all passes
	LastBad   time.Time `json:"lastBad,omitzero"`
	Message   string    `json:"message,omitempty"` // why something was not checked, or not repaired
	Failed    int       `json:"failed,omitempty"`  // repositories whose latest pass failed
	Running   []string  `json:"running,omitempty"` // nodes and stores with a running scrub

	Progress []WorkProgress `json:"progress,omitempty"` // of the scheduled passes that have taken more than a few seconds
}

// Bad counts the findings that need a repair or an operator.
func (c *RegionCheck) Bad() int64 { return c.Lost + c.Damaged + c.Unindexed + c.Unknown }
