package index

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// Scan reads a whole segment of size bytes, and calls fn with the id of each chunk record. Like Verify, it compares the
// bytes with id, so the caller must discard what it has seen if Scan fails.
func Scan(r io.Reader, size int64, id digest.Digest, fn func(chunk.ID)) error {
	hash := sha256.New()
	err := scanChunks(bufio.NewReaderSize(io.TeeReader(r, hash), 256<<10), size, fn)
	if errors.Is(err, io.EOF) {
		return damaged("segment %s is truncated", id.Short())
	}
	if err != nil {
		return fmt.Errorf("scan index segment %s: %w", id.Short(), err)
	}
	if got := digest.Digest(hash.Sum(nil)); got != id {
		return damaged("segment %s has digest %s", id.Short(), got.Short())
	}
	return nil
}

func scanChunks(in *bufio.Reader, size int64, fn func(chunk.ID)) error {
	b, err := in.Peek(headerSize)
	if err != nil {
		return err
	}
	h, err := decodeHeader(b, size)
	if err != nil {
		return err
	}
	if _, err := in.Discard(int(h.chunkAt())); err != nil {
		return err
	}
	for range h.chunks {
		record, err := in.Peek(chunkSize)
		if err != nil {
			return err
		}
		fn(chunk.ID(record[:digest.Size]))
		_, _ = in.Discard(chunkSize) // it is buffered
	}
	_, err = io.Copy(io.Discard, in)
	return err
}
