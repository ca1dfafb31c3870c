package command

import (
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

const (
	KindDownloadURLCreate Kind = 320
	KindDownloadURLRevoke Kind = 321
	KindDownloadReport    Kind = 570
	KindBootHintPut       Kind = 660
	KindBootHintDelete    Kind = 661
)

var downloadDefs = []Def{
	declare[DownloadURLCreate, gallery.DownloadURL]("downloadURL.create", feature.DownloadURLs, byUser),
	declare[DownloadURLRevoke, noValue]("downloadURL.revoke", feature.DownloadURLs, byUser),
	declare[DownloadReport, noValue]("download.report", feature.DownloadCounts, byAnyNode),
	declare[BootHintPut, noValue]("boothint.put", feature.BootHints, byUser),
	declare[BootHintDelete, noValue]("boothint.delete", feature.BootHints, byUser),
}

// DownloadURLCreate adds a download URL and removes expired ones. It fails with ErrQuota above gallery.MaxDownloadURLs.
// Its result is the *gallery.DownloadURL.
type DownloadURLCreate struct {
	URL gallery.DownloadURL `cbor:"1,keyasint"` // apply sets CreatedBy, Created and Expires
	TTL time.Duration       `cbor:"2,keyasint"`
}

// DownloadURLRevoke removes download URLs of a version. It fails with ErrNotFound if ID is set and matches none.
type DownloadURLRevoke struct {
	Version    gallery.VersionRef `cbor:"1,keyasint"`
	ID         gallery.AccessID   `cbor:"2,keyasint,omitempty"` // empty for all
	AnyCreator bool               `cbor:"3,keyasint,omitempty"` // otherwise only the caller's own
}

func (*DownloadURLCreate) Kind() Kind { return KindDownloadURLCreate }
func (*DownloadURLRevoke) Kind() Kind { return KindDownloadURLRevoke }

func (c *DownloadURLCreate) Check() error { return c.URL.Validate(c.TTL) }

func (c *DownloadURLRevoke) Check() error {
	if c.ID == "" {
		return nil
	}
	return checkID("id", c.ID)
}

func (c *DownloadURLCreate) Action(r Resolver) Action {
	return versionTarget(r, c.URL.Version).action("createDownloadUrl")
}

func (c *DownloadURLRevoke) Action(r Resolver) Action {
	return versionTarget(r, c.Version).action("revokeDownloadUrl")
}

const (
	// MaxDownloadEntries limits one DownloadReport.
	MaxDownloadEntries = 100
)

// DownloadReport adds the downloads that a node has served. Entries of purged versions are ignored.
type DownloadReport struct {
	Batch   uint64          `cbor:"1,keyasint"` // random; the same when the report is sent again
	Entries []DownloadEntry `cbor:"2,keyasint"`
}

// DownloadEntry is the use of one version since the node's previous report.
type DownloadEntry struct {
	Version   gallery.VersionRef `cbor:"1,keyasint"`
	Published time.Time          `cbor:"2,keyasint"` // distinguishes the version from a later one with the same number
	Count     uint32             `cbor:"3,keyasint,omitempty"`
	Last      time.Time          `cbor:"4,keyasint"`

	Served time.Time `cbor:"5,keyasint,omitzero" since:"20"` // see gallery.Downloads
}

func (*DownloadReport) Kind() Kind { return KindDownloadReport }

func (c *DownloadReport) Check() error {
	if len(c.Entries) > MaxDownloadEntries {
		return invalid("entries", "at most %d", MaxDownloadEntries)
	}
	return nil
}

// BootHintPut sets the boot hint of one disk of a version. It fails as View.CheckBootHint does.
type BootHintPut struct {
	Version gallery.VersionRef `cbor:"1,keyasint"`
	LUN     int                `cbor:"2,keyasint"`
	Root    digest.Digest      `cbor:"3,keyasint"`
	Order   []byte             `cbor:"4,keyasint"`
}

// BootHintDelete removes the boot hints of all disks of a version. It fails with ErrNotFound if there is none.
type BootHintDelete struct {
	Version gallery.VersionRef `cbor:"1,keyasint"`
}

func (*BootHintPut) Kind() Kind    { return KindBootHintPut }
func (*BootHintDelete) Kind() Kind { return KindBootHintDelete }

func (c *BootHintPut) Check() error {
	if len(c.Order) == 0 || len(c.Order) > gallery.MaxBootHint {
		return invalid("order", "must have 1 to %d bytes, got %d", gallery.MaxBootHint, len(c.Order))
	}
	return checkVersionRef(c.Version)
}

func (c *BootHintDelete) Check() error { return checkVersionRef(c.Version) }

func (c *BootHintPut) Action(r Resolver) Action {
	return versionTarget(r, c.Version).child("bootHints", "default").write()
}

func (c *BootHintDelete) Action(r Resolver) Action {
	return versionTarget(r, c.Version).child("bootHints", "default").delete()
}
