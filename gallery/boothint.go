package gallery

import (
	"time"

	"loggia/internal/digest"
)

// Limits of boot hints, in bytes. Every node keeps all hints in memory.
const (
	MaxBootHint              = 24 << 10
	MaxSubscriptionBootHints = 8 << 20
	MaxClusterBootHints      = 32 << 20
)

// BootHint is the order in which a boot read one disk of a version. It lasts until the version is purged.
type BootHint struct {
	Version  VersionRef    `cbor:"1,keyasint"`
	LUN      int           `cbor:"2,keyasint"`
	Root     digest.Digest `cbor:"3,keyasint"` // of the disk that was read
	Order    []byte        `cbor:"4,keyasint"` // encoded by package lazy; the cluster does not interpret it
	Recorded time.Time     `cbor:"5,keyasint,omitzero"`
}
