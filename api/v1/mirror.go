package v1

import "time"

// The states of a mirror.
const (
	MirrorChecking  = "checking" // the list is about to be read
	MirrorImporting = "importing"
	MirrorCurrent   = "current"
	MirrorBehind    = "behind" // it has the highest match, but a newer folder has none; see Mirror.PassedOver
	MirrorFailing   = "failing"
	MirrorWaiting   = "waiting" // expiry is held, as after a restore
)

// MirrorSettings say what a mirror follows. In the paths of both URLs, * matches any part of a segment, and the highest
// match in natural order is used. Only callers who may change the mirror see the URLs' queries and feed secrets.
type MirrorSettings struct {
	URL             string `json:"url"`
	Checksums       string `json:"checksums"`                 // URL of a list with the file's SHA-256 or SHA-512; optional
	Member          string `json:"member,omitempty"`          // the disk's name, if the file is an archive
	IntervalSeconds int64  `json:"intervalSeconds,omitempty"` // default 6 hours
	Location        string `json:"location,omitempty"`        // the region that downloads
	// Keyring has armored PGP public keys. If it is set, one of them must have signed the list or the file.
	// A request without it keeps the stored keyring.
	Keyring string `json:"keyring,omitempty" omitted:"to require no new signing key"`
	// RemoveKeyring turns signature checking off. It is used only in requests, and excludes Keyring.
	RemoveKeyring bool `json:"removeKeyring,omitempty"`
}

// Mirror imports a file as a new version of an image whenever it has content that the image has not had.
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

	File    string `json:"file,omitempty"`    // URL of Version's file, if URL has wildcards
	Waiting string `json:"waiting,omitempty"` // the reason for the state waiting
	Offered string `json:"offered,omitempty"` // the version whose content the source had at the last successful check
	// PassedOver is the URL of a newer folder or file that led to no match. The vendor may be preparing it, or use other names.
	PassedOver string `json:"passedOver,omitempty"`
	// OfferedRevoked says that this version is revoked, or was when it was deleted.
	OfferedRevoked bool `json:"offeredRevoked,omitempty"`
	// Orphaned says that it cannot import, because its creator's token, principal or role has ended.
	Orphaned bool `json:"orphaned,omitempty"`
	// Adoptable says that it is orphaned, and that the caller has the rights to revive it by writing it again.
	Adoptable bool `json:"adoptable,omitempty"`
}

// MirrorPreview is the file that a mirror would import.
type MirrorPreview struct {
	URL        string `json:"url"`
	Checksums  string `json:"checksums,omitempty"`
	Checksum   string `json:"checksum,omitempty"`
	Size       int64  `json:"size,omitempty"`       // in bytes, if known
	SignedBy   string `json:"signedBy,omitempty"`   // fingerprint of the key that signed the list
	FileSigned bool   `json:"fileSigned,omitempty"` // the file has a signature, which the import verifies
	Version    string `json:"version,omitempty"`    // set if the file was imported before
	Location   string `json:"location"`             // the region that would download
	CheckedIn  string `json:"checkedIn"`            // the region whose imports configuration the preview used
	PassedOver string `json:"passedOver,omitempty"` // see Mirror
}
