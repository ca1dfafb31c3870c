package resource

import (
	"cmp"
	"net/url"
	"strings"

	"loggia/gallery"
	"loggia/internal/printable"
)

// Mirror is a mirror as one caller may see it.
type Mirror struct {
	gallery.Mirror
	File    string // URL of the file that was imported last, if URL has wildcards
	Problem string // why it is failing
	Waiting string // why it does not run
	// OffersRevoked says that Status.Offered is revoked, or was when it was deleted.
	OffersRevoked bool

	Orphaned, Adoptable bool // see v1.Mirror
}

// MirrorPreview is what a mirror would import.
type MirrorPreview struct {
	Location, CheckedIn gallery.RegionName
	File                gallery.MirrorFile
	List, Checksum      string
	Signer              string           // fingerprint of the key that signed the list
	Known               *gallery.Version // the version that was made from the file
	PassedOver          string           // see v1.Mirror
}

// CheckMirror validates a mirror that is to be stored. A redacted URL would replace one that works.
func CheckMirror(m gallery.Mirror) error {
	return cmp.Or(CheckDeclaredMirror(m), checkNotRedacted("url", m.URL), checkNotRedacted("checksums", m.Checksums))
}

func checkNotRedacted(field, text string) error {
	if !printable.IsRedacted(text) {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: "has REDACTED in place of a secret; give the whole URL"}
}

// CheckDeclaredMirror validates a mirror, including the form of its URLs, which may be redacted.
func CheckDeclaredMirror(m gallery.Mirror) error {
	return cmp.Or(checkFileURL("url", m.URL), checkFileURL("checksums", cmp.Or(m.Checksums, m.URL)), m.Validate())
}

func checkFileURL(field, text string) error {
	u, err := url.Parse(text)
	message := ""
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
		u.Path == "" || strings.HasSuffix(u.Path, "/") || strings.Contains(text, "#"):
		message = "must be the http or https URL of a file, without credentials or a fragment"
	case strings.Contains(u.Host, "*"):
		message = "* is allowed only in the path, not in the host"
	default:
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: message}
}

// HasWildcard reports whether the path of a mirror's URL is a pattern.
func HasWildcard(url string) bool {
	path, _, _ := strings.Cut(url, "?")
	return strings.Contains(path, "*")
}
