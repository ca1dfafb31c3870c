package gallery

import (
	"time"

	"loggia/internal/digest"
)

// Limits of download URLs.
const (
	DefaultDownloadTTL = time.Hour
	MaxDownloadTTL     = 7 * 24 * time.Hour
	MaxDownloadURLs    = 1000 // unexpired, per creator
	maxDownloadPath    = 1024
)

// DownloadURL lets anyone with its signature read one disk of a version, with the rights of its creator.
type DownloadURL struct {
	ID           AccessID       `cbor:"1,keyasint"`
	Version      VersionRef     `cbor:"2,keyasint"`
	Disk         DiskID         `cbor:"3,keyasint"`           // a version that is published again does not inherit the URL
	Path         string         `cbor:"4,keyasint"`           // names the gallery as the creator did
	Subscription SubscriptionID `cbor:"5,keyasint,omitempty"` // in which Path is resolved
	CreatedBy    string         `cbor:"6,keyasint,omitempty"`
	Principal    PrincipalID    `cbor:"7,keyasint,omitempty"` // empty for the operator
	Groups       []PrincipalID  `cbor:"8,keyasint,omitempty"` // asserted by an external issuer at login
	Token        TokenID        `cbor:"9,keyasint,omitempty"` // the creator's static token, if it used one
	Created      time.Time      `cbor:"10,keyasint,omitzero"`
	Expires      time.Time      `cbor:"11,keyasint,omitzero"`

	Login LoginCredential `cbor:"12,keyasint,omitempty" since:"20"` // of the creator, if it had logged in
}

// Validate checks a new URL and its lifetime.
func (u *DownloadURL) Validate(ttl time.Duration) error {
	switch {
	case !ValidID(string(u.ID)):
		return invalid("id", "must be a UUID")
	case u.Path == "" || len(u.Path) > maxDownloadPath:
		return invalid("path", "must have 1 to %d bytes", maxDownloadPath)
	case ttl < time.Second || ttl > MaxDownloadTTL:
		return invalid("ttlSeconds", "must be between 1 second and 7 days")
	}
	return nil
}

// Matches reports whether v, which may be nil, is the version that the URL was created for.
func (u *DownloadURL) Matches(v *ImageVersion) bool {
	if v == nil {
		return false
	}
	for _, d := range v.Disks {
		if d.Disk == u.Disk {
			return true
		}
	}
	return false
}

// Downloads records the use of one version. The row exists from the first download until the version is purged.
type Downloads struct {
	Version VersionRef `cbor:"1,keyasint"`
	Count   int64      `cbor:"2,keyasint,omitempty"`
	Last    time.Time  `cbor:"3,keyasint"`           // of any read, also one that continues a download
	Batch   uint64     `cbor:"4,keyasint,omitempty"` // ID of the last report, to ignore duplicates

	Served time.Time `cbor:"5,keyasint,omitzero" since:"20"` // when an NBD server last said that it is serving the version
}

// Limits of boot hints, in bytes. Every node keeps all hints in memory.
const (
	MaxBootHint              = 24 << 10
	MaxSubscriptionBootHints = 8 << 20
	MaxClusterBootHints      = 32 << 20
)

// BootHint is the order in which a boot read one disk of a version. It lasts until the version is purged.
type BootHint struct {
	Version  VersionRef    `cbor:"1,keyasint"`
	LUN      int           `cbor:"2,keyasint"`
	Root     digest.Digest `cbor:"3,keyasint"` // of the disk that was read
	Order    []byte        `cbor:"4,keyasint"` // encoded by package lazy; the cluster does not interpret it
	Recorded time.Time     `cbor:"5,keyasint,omitzero"`
}
