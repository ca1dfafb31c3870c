package mirror

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"loggia/internal/checksum"
	"loggia/internal/outgoing"
	"loggia/internal/pgp"
)

// signatureSuffixes are what vendors append to a file's name for its signature.
var signatureSuffixes = []string{".asc", ".gpg", ".sign", ".sig"}

// verifyList returns the signed text of a list and the key that signed it. The signature is in the list or beside it.
// signer is empty without a keyring, or if there is no signature; the file must then have one.
func (s *search) verifyList(ctx context.Context, at pattern, list []byte) (text []byte, signer string, err error) {
	if s.keyring == nil {
		return list, "", nil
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
		return list, "", err
	}
	signer, err = s.keyring.Verify(bytes.NewReader(text), signature)
	return text, signer, err
}

// fileSignature returns the detached signature of a file in base64. The import verifies it.
func (s *search) fileSignature(ctx context.Context, file pattern) (string, error) {
	var signature []byte
	ok, err := s.findSignature(ctx, file, func(data []byte) (ok bool) {
		signature, ok = pgp.ParseSignature(data)
		return ok
	})
	if err == nil && !ok {
		err = fmt.Errorf("the mirror has a keyring, but no PGP signature was found in or beside the checksum list, "+
			"or beside %s (tried %s)", file, strings.Join(signatureSuffixes, ", "))
	}
	return base64.StdEncoding.EncodeToString(signature), err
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
