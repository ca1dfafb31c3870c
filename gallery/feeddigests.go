package gallery

import (
	"crypto/sha512"
	"slices"
	"time"

	"loggia/internal/digest"
)

// MaxDigestFailure is the longest message of a failed digest computation, in bytes.
const MaxDigestFailure = 512

// FeedDigests holds the digests that feeds publish for a version, or the last failure to compute them.
// Complete digests never change.
type FeedDigests struct {
	Version VersionRef    `cbor:"1,keyasint"`
	Files   []FileDigests `cbor:"2,keyasint"` // one for each disk, by LUN; only LUN and Disk are set after a failure
	// Layer is the SHA-256 of the containerDisk tar around the OS disk's file.
	Layer digest.Digest `cbor:"3,keyasint,omitzero"`
	// Fingerprint is the SHA-256 of the Incus metadata followed by the OS disk's file.
	Fingerprint  digest.Digest `cbor:"4,keyasint,omitzero"`
	Architecture string        `cbor:"5,keyasint"` // as in that metadata
	Created      int64         `cbor:"6,keyasint"` // likewise; the version's time in Unix seconds

	Failure  string    `cbor:"7,keyasint,omitempty"`
	Failures int       `cbor:"8,keyasint,omitempty"`
	Updated  time.Time `cbor:"9,keyasint,omitzero"`
}

// FileDigests describes one disk as a qcow2 file.
type FileDigests struct {
	LUN    int               `cbor:"1,keyasint"`
	Disk   DiskID            `cbor:"2,keyasint"`
	Size   int64             `cbor:"3,keyasint,omitempty"`
	SHA256 digest.Digest     `cbor:"4,keyasint,omitzero"`
	SHA512 [sha512.Size]byte `cbor:"5,keyasint,omitzero"`
}

// Complete reports whether the digests are known. d may be nil.
func (d *FeedDigests) Complete() bool { return d != nil && d.Failure == "" }

// OS returns the file of the OS disk.
func (d *FeedDigests) OS() FileDigests { return d.Files[0] }

// Describes reports whether the digests belong to v, and not to an earlier version with the same number.
func (d *FeedDigests) Describes(v *ImageVersion) bool {
	return v != nil && v.Created.Unix() == d.Created &&
		slices.EqualFunc(d.Files, v.Disks, func(f FileDigests, disk VersionDisk) bool {
			return f.LUN == disk.LUN && f.Disk == disk.Disk
		})
}

// Validate checks the rules that do not depend on other rows.
func (d *FeedDigests) Validate() error {
	var f faults
	f.unless(len(d.Files) > 0 && d.Files[0].LUN == LUNOS, "files", "must begin with the OS disk")
	f.oneOf("architecture", d.Architecture, ArchX64, ArchArm64)
	f.unless(len(d.Failure) <= MaxDigestFailure, "failure", "must be at most %d bytes", MaxDigestFailure)
	if d.Complete() {
		var none digest.Digest
		f.unless(d.Layer != none && d.Fingerprint != none, "layer", "the layer digest and the fingerprint are required")
		for _, file := range d.Files {
			f.unless(file.Size > 0 && file.SHA256 != none && file.SHA512 != [sha512.Size]byte{}, "files",
				"each needs a size and both digests")
		}
	}
	return f.err()
}
