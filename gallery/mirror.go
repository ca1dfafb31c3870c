package gallery

import "time"

// Limits of mirrors.
const (
	MaxMirrors            = 100 // per subscription
	MinMirrorInterval     = time.Minute
	MaxMirrorInterval     = 90 * 24 * time.Hour
	DefaultMirrorInterval = 6 * time.Hour
)

// Mirror imports a file as a new version of an image whenever the file's checksum in a list changes.
type Mirror struct {
	Image     ImageRef      `cbor:"1,keyasint"`
	URL       string        `cbor:"2,keyasint"`
	Checksums string        `cbor:"3,keyasint"` // URL of the list
	Member    string        `cbor:"4,keyasint,omitempty"`
	Interval  time.Duration `cbor:"5,keyasint"`
	Location  RegionName    `cbor:"6,keyasint"` // its nodes read the list and the file

	// Versions are added with the current rights of this principal, the groups that its login vouched for, and its token.
	Principal PrincipalID   `cbor:"7,keyasint,omitempty"`
	Groups    []PrincipalID `cbor:"8,keyasint,omitempty"`
	Token     TokenID       `cbor:"9,keyasint,omitempty"`

	// Apply sets the rest.
	CreatedBy string       `cbor:"10,keyasint,omitempty"`
	Status    MirrorStatus `cbor:"11,keyasint,omitzero"`
	ETag      uint64       `cbor:"12,keyasint,omitempty"` // changes with the status too; fences reports
}

// MirrorStatus is the progress of a mirror.
type MirrorStatus struct {
	Last     *MirrorImport `cbor:"1,keyasint,omitempty"` // the last import that succeeded
	Pending  *MirrorImport `cbor:"2,keyasint,omitempty"`
	Checked  time.Time     `cbor:"3,keyasint,omitzero"`  // when the list was last read
	Due      time.Time     `cbor:"4,keyasint,omitzero"`  // when to read it next
	Failures int           `cbor:"5,keyasint,omitempty"` // consecutive ones
	Error    string        `cbor:"6,keyasint,omitempty"` // of the last failure
	// Requested is set by a change or a sync, until the list has been read.
	Requested bool `cbor:"7,keyasint,omitempty"`
}

// MirrorImport is one version that a mirror imports.
type MirrorImport struct {
	ID       ImportID `cbor:"1,keyasint"`
	Version  Version  `cbor:"2,keyasint"`
	Checksum string   `cbor:"3,keyasint"`           // ALGORITHM:HEX
	Started  bool     `cbor:"4,keyasint,omitempty"` // the version was created
}

// Validate checks what needs no other row, except the form of the URLs, since URL parsing can differ between releases.
func (m *Mirror) Validate() error {
	var f faults
	f.unless(m.Image.Kind == ArtifactImage, "image", "only images can be mirrored, not applications")
	f.text("url", m.URL, MaxText)
	f.text("checksums", m.Checksums, MaxText)
	f.text("member", m.Member, MaxText)
	f.unless(m.Interval >= MinMirrorInterval && m.Interval <= MaxMirrorInterval,
		"interval", "%v must be between 1 minute and 90 days", m.Interval)
	f.region("location", m.Location)
	return f.err()
}

// Problem says why the mirror does not keep its image current, or returns "".
func (m *Mirror) Problem(now time.Time) string {
	switch s, overdue := m.Status, now.Sub(m.Status.Due); {
	case s.Error != "":
		return s.Error
	case s.Pending == nil && overdue > time.Hour:
		return "no node of region " + string(m.Location) + " has read the checksum list when it was due"
	case s.Pending != nil && now.Sub(s.Checked) > 24*time.Hour:
		return "the import of version " + s.Pending.Version.String() + " has run for more than a day"
	}
	return ""
}
