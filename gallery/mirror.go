package gallery

import (
	"fmt"
	"strings"
	"time"

	"loggia/internal/digest"
)

// Limits of mirrors.
const (
	MaxMirrors            = 100 // per subscription
	MinMirrorInterval     = time.Minute
	MaxMirrorInterval     = 90 * 24 * time.Hour
	DefaultMirrorInterval = 6 * time.Hour
	MaxMirrorKeyring      = 16 << 10 // bytes, armored
)

// Mirror imports a file as a new version of an image whenever it has content that the image has not had.
// From cluster version 12, the path segments of both URLs may contain the wildcard *.
type Mirror struct {
	Image     ImageRef      `cbor:"1,keyasint"`
	URL       string        `cbor:"2,keyasint"`
	Checksums string        `cbor:"3,keyasint"` // URL of the list; optional from cluster version 12
	Member    string        `cbor:"4,keyasint,omitempty"`
	Interval  time.Duration `cbor:"5,keyasint"`
	Location  RegionName    `cbor:"6,keyasint"` // its nodes read the list and the file
	// Keyring has armored PGP public keys. If it is set, one of them must have signed the list or the file.
	Keyring string `cbor:"13,keyasint,omitempty" since:"12"`

	// Versions are added with the current rights of this principal, the groups asserted at its login, and its token.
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
	// Offered is the version whose content the source had at the last successful check.
	Offered  *Version         `cbor:"8,keyasint,omitempty" since:"12"`
	Rejected *MirrorRejection `cbor:"9,keyasint,omitempty" since:"12"`
	// Signed is the time of the newest PGP signature that was accepted. A new build must not have an older one.
	Signed time.Time `cbor:"10,keyasint,omitzero" since:"13"`
	// Modified is the newest date that an accepted file had on its server. A new build at its URL must not be older.
	Modified time.Time `cbor:"11,keyasint,omitzero" since:"20"`
	// PassedOver is the redacted URL of a newer folder in which the last successful check found no match.
	PassedOver string `cbor:"12,keyasint,omitempty" since:"20"`
}

// MirrorRejection is a file that was downloaded and could not be used. While the source offers the same file, checks
// repeat the error instead of the download.
type MirrorRejection struct {
	Checksum string     `cbor:"1,keyasint,omitempty"`
	File     MirrorFile `cbor:"2,keyasint"`
	Error    string     `cbor:"3,keyasint"`
	Until    time.Time  `cbor:"4,keyasint,omitzero"` // then it is downloaded again
}

// MirrorFile is what a check learned about a file without downloading it.
type MirrorFile struct {
	URL       string `cbor:"1,keyasint"` // without wildcards
	Size      int64  `cbor:"2,keyasint,omitempty"`
	Validator string `cbor:"3,keyasint,omitempty"` // changes with the file; empty if the server offers none
	Signature string `cbor:"4,keyasint,omitempty"` // in base64, if the file is signed and not the list
}

// MirrorImport is one version that a mirror imports.
type MirrorImport struct {
	ID       ImportID `cbor:"1,keyasint"`
	Version  Version  `cbor:"2,keyasint"`
	Checksum string   `cbor:"3,keyasint"`           // ALGORITHM:HEX
	Started  bool     `cbor:"4,keyasint,omitempty"` // the version was created

	File   MirrorFile    `cbor:"5,keyasint,omitzero" since:"12"`
	Source digest.Digest `cbor:"6,keyasint,omitzero" since:"12"` // see Mirror.SourceKey
	Signed time.Time     `cbor:"7,keyasint,omitzero" since:"13"` // time of the list's or the file's PGP signature

	Modified time.Time `cbor:"8,keyasint,omitzero" since:"20"` // the file's date on its server
}

// Validate checks the rules that do not depend on other rows, except the form of the URLs, since URL parsing can differ between releases.
func (m *Mirror) Validate() error {
	var f faults
	f.unless(m.Image.Kind == ArtifactImage, "image", "only images can be mirrored, not applications")
	f.text("url", m.URL, MaxText)
	f.text("checksums", m.Checksums, MaxText)
	f.text("keyring", m.Keyring, MaxMirrorKeyring)
	f.text("member", m.Member, MaxText)
	f.unless(m.Interval >= MinMirrorInterval && m.Interval <= MaxMirrorInterval,
		"interval", "%v must be between 1 minute and 90 days", m.Interval)
	f.region("location", m.Location)
	return f.err()
}

// InheritStatus gives m the status of the mirror that it replaces. Signature times carry over only if m has a keyring
// and the same paths, and file dates only if it has the same file path, since another series of builds has its own dates.
func (m *Mirror) InheritStatus(old *Mirror) {
	m.Status = old.Status
	var pending MirrorImport
	if old.Status.Pending != nil {
		pending = *old.Status.Pending
		m.Status.Pending = &pending
	}
	sameFile := urlPath(m.URL) == urlPath(old.URL)
	if !sameFile {
		m.Status.Modified, pending.Modified = time.Time{}, time.Time{}
	}
	if !sameFile || m.Keyring == "" || urlPath(m.Checksums) != urlPath(old.Checksums) {
		m.Status.Signed, pending.Signed = time.Time{}, time.Time{}
	}
}

// urlPath avoids net/url, whose rules can differ between releases.
func urlPath(url string) string {
	url, _, _ = strings.Cut(url, "?")
	_, url, _ = strings.Cut(url, "://")
	_, path, _ := strings.Cut(url, "/")
	return path
}

// SourceKey identifies a file before it is downloaded: by its checksum, or else by its URL and validator. It is zero
// if neither is known.
func (m *Mirror) SourceKey(checksum string, f MirrorFile) digest.Digest {
	switch {
	case checksum != "":
		return digest.Of(fmt.Appendf(nil, "%s\x00%s", checksum, m.Member))
	case f.Validator != "":
		return digest.Of(fmt.Appendf(nil, "%s\x00%d\x00%s\x00%s", f.Validator, f.Size, f.URL, m.Member))
	}
	return digest.Digest{}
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
