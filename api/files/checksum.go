package files

import (
	"context"
	"crypto/sha256"
	"hash"
	"io"

	"loggia/internal/admission"
	"loggia/internal/digest"
)

const (
	checksumSuffix = ".sha256"
	maxChecksums   = 4096 // kept in memory
	maxHashing     = 2    // blocks being read and hashed at once
)

// checksum is the SHA-256 of the start of a file. After a client's timeout, the next request continues from there.
type checksum struct {
	lock   chan struct{}
	hash   hash.Hash
	hashed int64
}

// SHA256 hashes the file as it is served. It never relies on a digest that the publisher supplied.
func (d *Download) SHA256() (digest.Digest, error) {
	s, f, ctx := d.server, d.File, d.request.Context()
	c := &checksum{lock: make(chan struct{}, 1), hash: sha256.New()}
	if earlier, ok, _ := s.checksums.PeekOrAdd(string(f.Disk)+f.ETag, c); ok {
		c = earlier
	}
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return digest.Digest{}, ctx.Err()
	}
	buffer := make([]byte, min(s.bufferSize(), f.Size-c.hashed))
	for c.hashed < f.Size {
		if err := d.check(); err != nil {
			return digest.Digest{}, err
		}
		if err := s.hashBlock(ctx, c, f, buffer[:min(int64(len(buffer)), f.Size-c.hashed)]); err != nil {
			return digest.Digest{}, err
		}
	}
	return digest.FromBytes(c.hash.Sum(nil))
}

func (s *Server) hashBlock(ctx context.Context, c *checksum, f io.ReaderAt, block []byte) error {
	slot, err := s.hashing.Acquire(ctx, admission.RequestFor(ctx, 1))
	if err != nil {
		return err
	}
	defer slot.Release()
	if n, err := f.ReadAt(block, c.hashed); n < len(block) {
		return err
	}
	c.hash.Write(block)
	c.hashed += int64(len(block))
	return nil
}
