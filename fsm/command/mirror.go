package command

import (
	"time"

	"loggia/gallery"
	"loggia/internal/checksum"
	"loggia/internal/feature"
)

const (
	KindMirrorPut    Kind = 630
	KindMirrorDelete Kind = 631
	KindMirrorSync   Kind = 632
	KindMirrorReport Kind = 633
)

var mirrorDefs = []Def{
	declare[MirrorPut, gallery.Mirror]("mirror.put", feature.Mirrors, byUser),
	declare[MirrorDelete, noValue]("mirror.delete", feature.Mirrors, byUser),
	declare[MirrorSync, gallery.Mirror]("mirror.sync", feature.Mirrors, byUser),
	declare[MirrorReport, noValue]("mirror.report", feature.Mirrors, byAnyNode),
}

// MirrorPut creates a mirror, or replaces its settings and creator and keeps its status. Either makes a check of the
// source due at once. It fails with ErrQuota above gallery.MaxMirrors. Its result is the *gallery.Mirror.
type MirrorPut struct {
	Mirror gallery.Mirror `cbor:"1,keyasint"`
	// RemoveKeyring lets an empty Mirror.Keyring replace the stored one, which is otherwise kept.
	RemoveKeyring bool `cbor:"2,keyasint,omitempty" since:"12"`
}

// MirrorDelete removes a mirror. Its versions stay, and a running import continues.
type MirrorDelete struct {
	Image gallery.ImageRef `cbor:"1,keyasint"`
}

// MirrorSync makes the next check of a mirror due now. Its result is the *gallery.Mirror.
type MirrorSync struct {
	Image gallery.ImageRef `cbor:"1,keyasint"`
}

// MirrorReport records the checksum that the source publishes, or why a check or an import failed. A new checksum
// reserves a version number. A failure removes the version of an unfinished import. It fails with ErrPrecondition if
// the mirror has changed since ETag.
type MirrorReport struct {
	Image    gallery.ImageRef `cbor:"1,keyasint"`
	ETag     uint64           `cbor:"2,keyasint"`
	Checksum string           `cbor:"3,keyasint,omitempty"`
	Import   gallery.ImportID `cbor:"4,keyasint,omitempty"` // used if Checksum is new
	Error    string           `cbor:"5,keyasint,omitempty"`
	// File is the file to import. With it, Checksum may be empty.
	File gallery.MirrorFile `cbor:"6,keyasint,omitzero" since:"12"`
	// Signed is the time of the PGP signature. That of File.Signature is unverified until the import succeeds.
	Signed time.Time `cbor:"7,keyasint,omitzero" since:"13"`
	// Modified is the file's date on its server, and PassedOver the redacted URL of a newer folder without a match.
	Modified   time.Time `cbor:"8,keyasint,omitzero" since:"20"`
	PassedOver string    `cbor:"9,keyasint,omitempty" since:"20"`
}

func (*MirrorPut) Kind() Kind    { return KindMirrorPut }
func (*MirrorDelete) Kind() Kind { return KindMirrorDelete }
func (*MirrorSync) Kind() Kind   { return KindMirrorSync }
func (*MirrorReport) Kind() Kind { return KindMirrorReport }

func (c *MirrorPut) Check() error { return c.Mirror.Validate() }

func (c *MirrorDelete) Check() error { return checkImageRef(c.Image) }

func (c *MirrorSync) Check() error { return checkImageRef(c.Image) }

func (c *MirrorReport) Check() error {
	if len(c.Error) > gallery.MaxLastError {
		return invalid("error", "must have at most %d bytes", gallery.MaxLastError)
	}
	if len(c.PassedOver) > gallery.MaxText {
		return invalid("passedOver", "must have at most %d bytes", gallery.MaxText)
	}
	if c.Error != "" {
		return nil
	}
	if _, err := checksum.Parse(c.Checksum); err != nil && (c.Checksum != "" || c.File.URL == "") {
		return invalid("checksum", "%v", err)
	}
	return checkID("import", c.Import)
}

func mirrorTarget(r Resolver, ref gallery.ImageRef) Target {
	return imageTarget(r, ref).child("mirrors", "default")
}

func (c *MirrorPut) Action(r Resolver) Action { return mirrorTarget(r, c.Mirror.Image).write() }

func (c *MirrorDelete) Action(r Resolver) Action { return mirrorTarget(r, c.Image).delete() }

func (c *MirrorSync) Action(r Resolver) Action { return mirrorTarget(r, c.Image).action("sync") }
