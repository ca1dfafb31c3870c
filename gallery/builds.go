package gallery

import "loggia/internal/digest"

// Limits of a BuildHistory. Beyond them, the oldest entries are forgotten.
const (
	MaxKnownBuilds   = 100 // that were not revoked
	MaxRevokedBuilds = 500
	MaxBuildSources  = 4
)

// BuildHistory is the content that an image has had, so that a mirror does not add it again. It lasts as long as the
// image. Versions that still exist are recognized without it.
type BuildHistory struct {
	Image  ImageRef `cbor:"1,keyasint"`
	Builds []Build  `cbor:"2,keyasint"` // oldest first
}

// MaxRevokedContents limits the RevokedContent rows of a subscription. Beyond it, the oldest is forgotten.
const MaxRevokedContents = 5000

// RevokedContent is a version that was revoked when it was deleted. It outlives its image, gallery and resource group,
// for the hosts that still hold the version.
type RevokedContent struct {
	Version VersionRef    `cbor:"1,keyasint"`
	Root    digest.Digest `cbor:"2,keyasint"` // of the OS disk
	Index   uint64        `cbor:"3,keyasint"` // of the entry that wrote the row
}

// Build is the content of a version.
type Build struct {
	Version Version         `cbor:"1,keyasint"`
	Content digest.Digest   `cbor:"2,keyasint,omitzero"`  // of its disks' roots; zero if its import did not finish
	Sources []digest.Digest `cbor:"3,keyasint,omitempty"` // the files known to have this content; see Mirror.SourceKey
	Revoked bool            `cbor:"4,keyasint,omitempty"` // when it was deleted
	Root    digest.Digest   `cbor:"5,keyasint,omitzero"`  // of a revoked build's OS disk, by which hosts know it
}
