package intake

import (
	"errors"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// Errors for rejected client data and for invalid leftovers of earlier sessions. A rejected record is not stored.
// Earlier records of the same batch may be stored, which is harmless.
var (
	// ErrFrame means that a frame does not decode to its declared chunks.
	ErrFrame = errors.New("frame content does not match its header")
	// ErrLeaf means that a manifest leaf is invalid for its span or states a wrong chunk length.
	ErrLeaf = errors.New("invalid manifest leaf")
	// ErrBatch means that a batch exceeds MaxBatch or contains a record of the wrong kind.
	ErrBatch = errors.New("invalid batch")
	// ErrTooMuch means that the client sent more data than the disk can hold.
	ErrTooMuch = errors.New("more chunks than the disk holds")
	// ErrPending means that too many leaves are waiting for chunks.
	ErrPending = errors.New("too many leaves wait for chunks")
	// ErrUnresolved means that a leaf refers to a chunk that was not sent and is not in a base version.
	ErrUnresolved = errors.New("chunk was not sent")
	// ErrRoot means that the client's root does not match the data that it sent.
	ErrRoot = errors.New("root does not match")
	// ErrCheckpoint means that a checkpoint is malformed.
	ErrCheckpoint = errors.New("invalid checkpoint")
	// ErrClosed means that the session is closed or committed.
	ErrClosed = errors.New("upload session is closed")
)

// UnresolvedError identifies a missing chunk and its span. It matches ErrUnresolved.
type UnresolvedError struct {
	Span  int64
	Chunk chunk.ID
}

func (e *UnresolvedError) Error() string {
	return fmt.Sprintf("%v: chunk %s of span %d", ErrUnresolved, e.Chunk, e.Span)
}

func (e *UnresolvedError) Is(target error) bool { return target == ErrUnresolved }

// RootError holds the declared and the computed root. It matches ErrRoot.
type RootError struct{ Want, Got digest.Digest }

func (e *RootError) Error() string {
	return fmt.Sprintf("%v: the client declared %s, but the uploaded data has %s", ErrRoot, e.Want, e.Got)
}

func (e *RootError) Is(target error) bool { return target == ErrRoot }
