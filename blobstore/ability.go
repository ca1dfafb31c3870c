package blobstore

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"time"
)

// Checksum is an algorithm with which a store verifies uploads. The values are persisted in the cluster state.
type Checksum string

// The checksums, cheapest first on a machine with CRC and SHA instructions.
const (
	ChecksumCRC32C Checksum = "crc32c" // x-amz-checksum-crc32c
	ChecksumSHA256 Checksum = "sha256" // x-amz-content-sha256, the signed payload
	ChecksumMD5    Checksum = "md5"    // Content-MD5
	ChecksumNone   Checksum = "none"   // the store checks nothing: sizes are compared after each Put
)

// Checksums returns the algorithms that a probe tries, cheapest first.
func Checksums() []Checksum { return []Checksum{ChecksumCRC32C, ChecksumSHA256, ChecksumMD5} }

// Sum computes the checksum of data, in the byte order in which S3 encodes it.
func (c Checksum) Sum(data []byte) []byte {
	switch c {
	case ChecksumCRC32C:
		return binary.BigEndian.AppendUint32(nil, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
	case ChecksumSHA256:
		sum := sha256.Sum256(data)
		return sum[:]
	case ChecksumMD5:
		sum := md5.Sum(data) // detects corruption in transit; not used for security
		return sum[:]
	}
	return nil
}

// The probe uses the optional interfaces below. Decorators do not forward them.

// ChecksumPutter stores an object with a caller-supplied checksum, which may be wrong.
type ChecksumPutter interface {
	// PutChecksum stores data and sends sum (raw bytes) as its checksum. A store that verifies checksums rejects a
	// wrong one with ErrDamaged.
	PutChecksum(ctx context.Context, key string, data []byte, kind Checksum, sum []byte) error
}

// ConditionalPutter stores an object only if its key is unused.
type ConditionalPutter interface {
	// PutIfAbsent stores data under key. stored is false if the key already exists. Some stores ignore the condition,
	// so it must never be the only lock. It returns errors.ErrUnsupported if the store rejects conditions, and
	// otherwise the same errors as Put.
	PutIfAbsent(ctx context.Context, key string, data []byte) (stored bool, err error)
}

// Clock is a store that can report its time.
type Clock interface {
	// Time returns the store's time, exact to about a second.
	Time(ctx context.Context) (time.Time, error)
}

// Expirer is a store that may delete objects by itself.
type Expirer interface {
	// ExpiryRules names the enabled rules that would delete objects of this store.
	ExpiryRules(ctx context.Context) ([]string, error)
}

// Advisor is a store that can report settings that waste space or that could not be checked.
type Advisor interface {
	// Warnings returns one short sentence per finding. None of them takes a store out of service.
	Warnings(ctx context.Context) []string
}
