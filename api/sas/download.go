package sas

import (
	"encoding/base64"
	"fmt"

	"loggia/gallery"
)

// SignDownload returns the signature of a download URL. It uses a derived key, so it is never valid for a SAS URL.
func (s *Signer) SignDownload(id gallery.AccessID, path string) string {
	derived := Signer{key: s.sum([]byte("download URLs"))}
	return base64.RawURLEncoding.EncodeToString(derived.sum(fmt.Appendf(nil, "%q %q", id, path)))
}
