package resource

import (
	"cmp"
	"net/url"
	"strings"

	"loggia/gallery"
)

// Mirror is a mirror with the reason why it is failing, if it is.
type Mirror struct {
	gallery.Mirror
	Problem string
}

// CheckMirror validates a mirror, including the form of its URLs.
func CheckMirror(m gallery.Mirror) error {
	return cmp.Or(checkFileURL("url", m.URL), checkFileURL("checksums", m.Checksums), m.Validate())
}

func checkFileURL(field, text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
		u.Path == "" || strings.HasSuffix(u.Path, "/") {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: field,
			Message: "must be the http or https URL of a file, without credentials"}
	}
	return nil
}
