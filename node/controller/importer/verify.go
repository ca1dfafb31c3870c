package importer

import (
	"encoding/base64"
	"fmt"
	"io"

	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/internal/pgp"
)

// verifySignature checks the file against the import's detached signature, if it has one.
func verifySignature(f File, o gallery.ImportOptions, progress func(done int64)) error {
	if o.Signature == "" {
		return nil
	}
	signature, err := base64.StdEncoding.DecodeString(o.Signature)
	if err != nil {
		return fmt.Errorf("%w: %w", pgp.ErrSignature, err)
	}
	keyring, err := pgp.ParseKeyring([]byte(o.Keyring))
	if err != nil {
		return fmt.Errorf("%w: the keyring: %w", pgp.ErrSignature, err)
	}
	_, err = keyring.Verify(&progressReader{Reader: io.NewSectionReader(f, 0, f.Size()), report: progress}, signature)
	return err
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
