package wire

import (
	"errors"
	"fmt"
	"time"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
	"loggia/transfer/manifest"
)

// Constants and limits of format version 1 (docs/reference/formats/wire.md). Lengths are in bytes.
const (
	Version    = 1
	HeaderSize = 8 // the stream header

	MaxRecord = 5 << 20 // record payload; fits an incompressible 4 MiB frame and its chunk list
	MaxRefs   = manifest.MaxFrameChunks
	MaxIDs    = 1 << 14 // ids per Chunks or Missing record
	MaxSpans  = 1 << 13 // spans per record
	MaxNode   = manifest.MaxNode
	MaxText   = 4 << 10 // text of an error

	MaxOrigin = 512       // origin of a store
	MaxCA     = 256 << 10 // a store's CA certificates
	MaxPath   = 8 << 10   // path and query of a presigned URL

	// MinBuffer is the minimum buffer size of a Reader. It fits every record except frames and large nodes.
	MinBuffer = MaxIDs * digest.Size

	recordHeaderSize = 8
	refSize          = digest.Size + 4
	spanSize         = 8 + digest.Size + 8 + 8
	endSize          = 8 + 8
	storeSize        = 4 + 2 // followed by the non-empty origin and the CA
	rangeSize        = 8 + 2 // followed by the non-empty path and the frames
	rangeFrameSize   = 4 + 4 // followed by the chunks
	maxCode          = 64
)

const magic = "LgWr"

// ContentType is the HTTP media type of a stream.
const ContentType = "application/vnd.loggia.records"

// Kind is the type of a record.
type Kind byte

// The record kinds. Their numbers must never be reused.
const (
	KindFrame   Kind = 1 // a frame's stored bytes and its chunk list
	KindNode    Kind = 2 // a node of a manifest or a frame table; its id is its SHA-256
	KindLeaf    Kind = 3 // the manifest leaf of a span
	KindChunks  Kind = 4 // ids of chunks
	KindMissing Kind = 5 // requested ids that are not available
	KindSpans   Kind = 6 // finished spans
	KindError   Kind = 7 // an error that ends the stream
	KindEnd     Kind = 8 // the end of a complete stream

	KindStore Kind = 9  // the store of the ranges that follow; sent only to clients that support ranges
	KindRange Kind = 10 // a presigned URL that is sent instead of the frames it covers
)

func (k Kind) String() string {
	names := [...]string{"", "frame", "node", "leaf", "chunks", "missing", "spans", "error", "end", "store", "range"}
	if k == 0 || int(k) >= len(names) {
		return fmt.Sprintf("kind %d", byte(k))
	}
	return names[k]
}

// Record is one record of a stream. Kind determines which fields are set. The slices belong to the Reader and are valid
// until the next call of Next.
type Record struct {
	Kind  Kind
	Refs  []chunk.Ref        // Frame; may be empty if the receiver has them in a frame table
	Data  []byte             // Frame: stored bytes; Node, Leaf: the node
	Span  int64              // Leaf
	IDs   []chunk.ID         // Chunks, Missing
	Spans []manifest.SpanRef // Spans
	Store Store              // Store
	Range Range              // Range
}

// Store describes the server of the presigned URLs that follow.
type Store struct {
	Origin string        // scheme, host and port
	CA     string        // CA certificates in PEM; empty means the system's roots
	Life   time.Duration // validity of the URLs, in whole seconds
}

// Range is a presigned URL for contiguous frames in a store. Treat it as a secret. It stays valid across calls of Next.
type Range struct {
	Path   string // includes the query
	Offset int64
	Frames []RangeFrame
}

// Length returns the size of the range in bytes.
func (r *Range) Length() (n int64) {
	for _, f := range r.Frames {
		n += int64(f.Stored)
	}
	return n
}

// AddChunks adds the chunks of frames to a set.
func AddChunks(to *idmap.Map[bool], frames []RangeFrame) {
	for _, f := range frames {
		for _, ref := range f.Refs {
			to.Set(ref.ID, true)
		}
	}
}

// RangeFrame is one frame of a range.
type RangeFrame struct {
	Stored uint32
	Refs   []chunk.Ref // all its chunks, in order
}

// Errors from reading and writing streams.
var (
	// ErrCorrupt means that a stream is malformed or inconsistent.
	ErrCorrupt = errors.New("corrupt record stream")
	// ErrTruncated means that the stream ends before its end record.
	ErrTruncated = errors.New("truncated record stream")
	// ErrVersion means that the stream's format is newer than this release supports.
	ErrVersion = errors.New("unknown record stream version")
	// ErrLimit means that a length or count exceeds the format's limits or the reader's buffer.
	ErrLimit = errors.New("record limit exceeded")
	// ErrEnded means that the Writer has already written an end or error record.
	ErrEnded = errors.New("record stream has ended")
)

// RemoteError is the error with which the other side ended its stream.
type RemoteError struct {
	Code string // machine-readable, one word
	Text string // human-readable
}

func (e *RemoteError) Error() string {
	return fmt.Sprintf("the peer ended the stream: %s (%s)", e.Text, e.Code)
}

// FrameSize returns the length of a frame's record in a stream.
func FrameSize(refs, stored int) int { return recordHeaderSize + 4 + refs*refSize + stored }

// LeafSize returns the length of a leaf's record in a stream.
func LeafSize(node int) int { return recordHeaderSize + 8 + node }

// EndSize is the length of the end record.
const EndSize = recordHeaderSize + endSize
