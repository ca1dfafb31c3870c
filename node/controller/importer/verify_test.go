package importer

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"testing"

	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/pgp"
	"loggia/internal/pgp/pgptest"
	"loggia/transfer/image"
)

func TestSignatureAndChecksumShareOnePass(t *testing.T) {
	key, data := pgptest.NewKey(t), content(1<<20)
	good := fmt.Sprintf("sha256:%x", sha256.Sum256(data))
	for _, c := range []struct {
		checksum, signed string
		want             error
	}{
		{"", string(data), nil}, {good, string(data), nil}, {fmt.Sprintf("sha512:%x", sha512.Sum512(data)), string(data), nil},
		{fmt.Sprintf("sha256:%064x", 1), string(data), image.ErrChecksum}, {good, "other", pgp.ErrSignature},
	} {
		j := &job{content: gallery.ContentDisk, retryTimeout: &backoff.ProgressTimeout{}}
		j.imp.Options = gallery.ImportOptions{Checksum: c.checksum, Keyring: key.Public(),
			Signature: base64.StdEncoding.EncodeToString([]byte(key.Sign(c.signed)))}
		img, err := New(Options{Fetch: sizeLimit{}, TempDir: t.TempDir()}).loadImage(t.Context(), j, file{Reader: bytes.NewReader(data)})
		if !errors.Is(err, c.want) || j.unpacked != 0 {
			t.Errorf("%q: %v, want %v; a second pass read %d bytes", c.checksum, err, c.want, j.unpacked)
		}
		if err == nil {
			img.Close()
		}
	}
}
