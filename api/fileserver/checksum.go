package fileserver

import (
	"context"
	"crypto"
	_ "crypto/sha256" // for crypto.SHA256
	_ "crypto/sha512" // for crypto.SHA512
	"hash"
	"io"

	"loggia/gallery"
	"loggia/internal/admission"
)

const (
	checksumSuffix = ".sha256"
	maxChecksums   = 4096 // kept in memory
	maxHashing     = 2    // blocks being read and hashed at once
)

type checksumKey struct {
	disk      gallery.DiskID
	etag      string
	algorithm crypto.Hash
}

// checksum is the hash of the start of a file. After a client's timeout, the next request continues from there.
type checksum struct {
	lock   chan struct{}
	hash   hash.Hash
	hashed int64
}

// Checksum hashes the file as it is served. It never relies on a digest that the publisher supplied.
func (d *Download) Checksum(algorithm crypto.Hash) ([]byte, error) {
	s := d.server
	f := d.File
	ctx := d.request.Context()
	c := &checksum{lock: make(chan struct{}, 1), hash: algorithm.New()}
	if earlier, ok, _ := s.checksums.PeekOrAdd(checksumKey{f.Disk, f.ETag, algorithm}, c); ok {
		c = earlier
	}
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	size, _ := d.share()
	buffer := make([]byte, min(size, f.Size-c.hashed))
	for c.hashed < f.Size {
		if err := d.check(); err != nil {
			return nil, err
		}
		if err := s.hashBlock(ctx, c, f, buffer[:min(int64(len(buffer)), f.Size-c.hashed)]); err != nil {
			return nil, err
		}
	}
	return c.hash.Sum(nil), nil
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
