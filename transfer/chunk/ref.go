package chunk

import "loggia/internal/digest"

// ID is the SHA-256 of a chunk's plain bytes.
type ID = digest.Digest

// Ref holds a chunk's id and its length in bytes.
type Ref struct {
	ID     ID
	Length uint32
}
