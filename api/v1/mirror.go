package v1

import "time"

// The states of a mirror.
const (
	MirrorChecking  = "checking" // the list is about to be read
	MirrorImporting = "importing"
	MirrorCurrent   = "current"
	MirrorFailing   = "failing"
)

// MirrorSettings say what a mirror follows.
type MirrorSettings struct {
	URL             string `json:"url"`
	Checksums       string `json:"checksums"`                 // URL of a list with the file's SHA-256 or SHA-512
	Member          string `json:"member,omitempty"`          // the disk's name, if the file is an archive
	IntervalSeconds int64  `json:"intervalSeconds,omitempty"` // default 6 hours
	Location        string `json:"location,omitempty"`        // the region that downloads
}

// Mirror imports a file as a new version of an image whenever its checksum changes.
type Mirror struct {
	Gallery string `json:"gallery"`
	Image   string `json:"image"`
	MirrorSettings
	CreatedBy string    `json:"createdBy"` // versions are added with this principal's rights
	State     string    `json:"state"`
	Error     string    `json:"error,omitempty"`     // stays during a retry
	Failures  int       `json:"failures,omitempty"`  // consecutive ones
	Version   string    `json:"version,omitempty"`   // the last one that was imported
	Checksum  string    `json:"checksum,omitempty"`  // of that version's file
	Importing string    `json:"importing,omitempty"` // the version that is being imported
	Checked   time.Time `json:"checked,omitzero"`
	NextCheck time.Time `json:"nextCheck"`
}
