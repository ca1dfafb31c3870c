// Package sas serves SAS URLs. Each is signed and gives access to one disk until it expires or is revoked.
package sas

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"loggia/gallery"
)

// Path is the prefix of all SAS URLs.
const Path = "/v1/links/"

// maxToken limits the length of a token, in bytes.
const maxToken = 1 << 10

// errInvalidURL is the error for every unusable URL. It does not reveal the cause (S2).
var errInvalidURL = errors.New("the URL is invalid, expired or revoked")

// Signer creates and verifies the tokens in SAS URLs. All nodes of a cluster have the same key.
type Signer struct{ key []byte }

// NewSigner derives the key from the cluster's secret (HKDF, RFC 5869).
func NewSigner(secret []byte) (*Signer, error) {
	key, err := hkdf.Key(sha256.New, secret, nil, "loggia links 1", sha256.Size)
	return &Signer{key}, err
}

// Sign returns the path of a SAS URL for a snapshot's disk.
func (s *Signer) Sign(ref gallery.SnapshotRef, access gallery.Access) string {
	body := strings.Join([]string{string(ref.Subscription), string(ref.Group), string(ref.Name), string(access.ID)}, "\x00")
	if ref.Kind != gallery.PlainSnapshot {
		body += "\x00" + string(ref.Kind)
	}
	b := binary.BigEndian.AppendUint64(nil, uint64(access.Expires.Unix()))
	b = append(b, body...)
	return Path + base64.RawURLEncoding.EncodeToString(append(b, s.sum(b)...))
}

func (s *Signer) sum(b []byte) []byte {
	m := hmac.New(sha256.New, s.key)
	m.Write(b)
	return m.Sum(nil)
}

// Read verifies a token and returns its snapshot and grant. It does not check whether the grant was revoked.
func (s *Signer) Read(token string, now time.Time) (gallery.SnapshotRef, gallery.AccessID, error) {
	var ref gallery.SnapshotRef
	if len(token) > maxToken {
		return ref, "", errInvalidURL
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil || len(b) < 8+sha256.Size {
		return ref, "", errInvalidURL
	}
	b, sum := b[:len(b)-sha256.Size], b[len(b)-sha256.Size:]
	if !hmac.Equal(sum, s.sum(b)) {
		return ref, "", errInvalidURL
	}
	parts := strings.Split(string(b[8:]), "\x00")
	expires := time.Unix(int64(binary.BigEndian.Uint64(b)), 0)
	if len(parts) < 4 || !now.Before(expires) {
		return ref, "", errInvalidURL
	}
	ref = gallery.SnapshotRef{
		GroupRef: gallery.GroupRef{Subscription: gallery.SubscriptionID(parts[0]),
			Group: gallery.GroupName(parts[1])},
		Name: gallery.SnapshotName(parts[2]),
	}
	if len(parts) > 4 {
		ref.Kind = gallery.SnapshotKind(parts[4])
	}
	return ref, gallery.AccessID(parts[3]), nil
}

// SignDownload returns the signature of a download URL. It uses a derived key, so it is never valid for a SAS URL.
func (s *Signer) SignDownload(id gallery.AccessID, path string) string {
	derived := Signer{key: s.sum([]byte("download URLs"))}
	return base64.RawURLEncoding.EncodeToString(derived.sum(fmt.Appendf(nil, "%q %q", id, path)))
}
