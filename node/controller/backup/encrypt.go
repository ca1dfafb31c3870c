package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"

	"loggia/internal/agefile"
	"loggia/internal/hostfs"
)

// writeEncrypted writes the backup f, and returns the checksum that completes its name. The encrypted file is first kept
// in the node's own directory, where it is decrypted and verified with its symmetric key. That key is then dropped, so the
// checksum is all that later reads can verify.
func (s *Scheduler) writeEncrypted(ctx context.Context, f file) (checksum string, _ error) {
	spool, err := hostfs.CreateUnlinked(s.o.TempDir, "backup-")
	if err != nil {
		return "", err
	}
	defer spool.Close()
	sum := sha256.New()
	fileKey, err := s.recipients.Encrypt(io.MultiWriter(spool, sum), func(w io.Writer) error { return s.o.Source.Backup(ctx, w) })
	if err != nil {
		return "", err
	}
	size, err := spool.Seek(0, io.SeekCurrent)
	if err != nil {
		return "", err
	}

	content, _, err := agefile.Open(io.NewSectionReader(spool, 0, size), fileKey)
	if err == nil {
		err = s.o.Source.Verify(content)
	}
	if err != nil {
		return "", fmt.Errorf("verify the encrypted backup: %w", err)
	}

	f.checksum = checksumOf(sum)
	return f.checksum, s.destination.write(ctx, f.name(), func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(spool, 0, size))
		return err
	})
}

// checksumOf returns the first 16 digits that sha256sum prints.
func checksumOf(sum hash.Hash) string { return fmt.Sprintf("%.8x", sum.Sum(nil)) }

// verifyChecksum checks that r has the bytes that the writer of the encrypted backup f has verified.
func (f file) verifyChecksum(r io.Reader) error {
	sum := sha256.New()
	if _, err := io.Copy(sum, r); err != nil {
		return err
	}
	if checksumOf(sum) != f.checksum {
		return errors.New("its content does not match the checksum in its name")
	}
	return nil
}
