package mirror

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"loggia/gallery"
	"loggia/internal/checksum"
	"loggia/internal/outgoing"
	"loggia/internal/pgp"
)

// signatureSuffixes are what vendors append to a file's name for its signature.
var signatureSuffixes = []string{".asc", ".gpg", ".sign", ".sig"}

// verifyList returns the signed text of a list, and sets the offer's Signer and Signed. The signature is in the list or
// beside it. Signer stays empty without a keyring, or if there is no signature; the file must then have one.
func (s *search) verifyList(ctx context.Context, at pattern, list []byte, out *Offer) (text []byte, err error) {
	if s.keyring == nil {
		return list, nil
	}
	text, signature, ok := pgp.SplitClearsigned(list)
	if !ok {
		ok, err = s.findSignature(ctx, at, func(data []byte) (ok bool) {
			if text, signature, ok = pgp.SplitClearsigned(data); !ok { // Flatcar has a signed copy of the list there
				text = list
				signature, ok = pgp.ParseSignature(data)
			}
			return ok
		})
	}
	if !ok {
		return list, err
	}
	out.Signed = s.keyring.SignedAt(signature)
	out.Signer, err = s.keyring.Verify(bytes.NewReader(text), signature)
	return text, err
}

// addFileSignature adds the detached signature of an offer's file. The import verifies it.
func (s *search) addFileSignature(ctx context.Context, out *Offer) error {
	file := parsePattern(out.File.URL)
	var signature []byte
	ok, err := s.findSignature(ctx, file, func(data []byte) (ok bool) {
		signature, ok = pgp.ParseSignature(data)
		return ok
	})
	if err == nil && !ok {
		err = fmt.Errorf("the mirror has a keyring, but no PGP signature was found in or beside the checksum list, "+
			"or beside %s (tried %s)", file, strings.Join(signatureSuffixes, ", "))
	}
	out.File.Signature, out.Signed = base64.StdEncoding.EncodeToString(signature), s.keyring.SignedAt(signature)
	return err
}

// checkNotReplayed fails if an offer was signed before one that the mirror has accepted. Old signatures stay valid, so
// a server could otherwise make any earlier build the latest version.
func checkNotReplayed(m *gallery.Mirror, offer Offer) error {
	if offer.Signed.IsZero() || !offer.Signed.Before(m.Status.Signed) {
		return nil
	}
	return fmt.Errorf("the PGP signature of %s is older than the last one, of %s; the server may lag behind or replay "+
		"an old build; if the vendor has gone back to it, delete the mirror and create it again",
		offer.Signed.UTC().Format(time.RFC3339), m.Status.Signed.UTC().Format(time.RFC3339))
}

// findSignature reads the files beside signed until parse accepts one.
func (s *search) findSignature(ctx context.Context, signed pattern, parse func([]byte) bool) (bool, error) {
	for _, suffix := range signatureSuffixes {
		switch data, err := s.read(ctx, signed.url(suffix), checksum.MaxList); {
		case err == nil && parse(data):
			return true, nil
		case err != nil && !isAbsent(err) && !errors.Is(err, outgoing.ErrTooLarge):
			return false, fmt.Errorf("cannot read the signature %s%s: %w", signed, suffix, err)
		}
	}
	return false, nil
}
