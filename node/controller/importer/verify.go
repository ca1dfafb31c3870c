package importer

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"

	"loggia/gallery"
	"loggia/internal/checksum"
	"loggia/internal/outgoing"
	"loggia/internal/pgp"
	"loggia/transfer/image"
)

// verifySigned checks the file against the import's detached signature and its checksum, if it has one. It reads the
// file once, because each pass can be a download.
func verifySigned(f File, o gallery.ImportOptions, progress func(done int64)) error {
	signature, err := base64.StdEncoding.DecodeString(o.Signature)
	if err != nil {
		return fmt.Errorf("%w: %w", pgp.ErrSignature, err)
	}
	keyring, err := pgp.ParseKeyring([]byte(o.Keyring))
	if err != nil {
		return fmt.Errorf("%w: the keyring: %w", pgp.ErrSignature, err)
	}

	content := &progressReader{Reader: io.NewSectionReader(f, 0, f.Size()), report: progress}
	if o.Checksum == "" {
		_, err = keyring.Verify(content, signature)
		return err
	}

	want, err := checksum.Parse(o.Checksum)
	if err != nil {
		return fmt.Errorf("%w: %w", image.ErrChecksum, err)
	}
	hash := sha256.New()
	if want.Algorithm == "sha512" {
		hash = sha512.New()
	}

	if _, err := keyring.Verify(io.TeeReader(content, hash), signature); err != nil {
		return err
	}
	if got := hex.EncodeToString(hash.Sum(nil)); got != want.Hex {
		return fmt.Errorf("%w: %s is %s, expected %s", image.ErrChecksum, want.Algorithm, got, want.Hex)
	}
	return nil
}

type progressReader struct {
	io.Reader
	done   int64
	report func(done int64)
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.done += int64(n)
	r.report(r.done)
	return n, err
}

// checkValidator fails if the file is not the one that a mirror's check saw, as when one of several servers lags.
func checkValidator(f *outgoing.File, o gallery.ImportOptions) error {
	if o.Validator == "" || f.Matches(o.Validator) {
		return nil
	}
	return fmt.Errorf("%w: the server sent another file than the one that was checked", outgoing.ErrMissing)
}
