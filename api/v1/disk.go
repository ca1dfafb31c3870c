package v1

import (
	"time"

	"loggia/internal/digest"
)

// Limits of Links.
const (
	MaxLinkRanges = 256
	MaxLinkSpans  = 32 // in one request
)

// Links lists the parts of a disk that a client may read directly from the region's store. Each Path is a secret:
// anyone who has it can read that range until it expires. Requested chunks that are in no range must be read from
// /frames.
type Links struct {
	Origin   string      `json:"origin,omitempty"`   // https://host[:port] of the store; empty if it offers no presigned URLs
	CA       string      `json:"ca,omitempty"`       // CA certificates of the origin in PEM; empty: the client's own
	Insecure bool        `json:"insecure,omitempty"` // the store is configured to be reached by http
	Seconds  int         `json:"seconds,omitempty"`  // lifetime of the URLs
	Ranges   []LinkRange `json:"ranges,omitempty"`
	// Store identifies the store for AvoidStoresHeader. It is set only if another store holds a replica too.
	Store string `json:"store,omitempty"`
}

// LinkRange is a sequence of whole frames, as stored. Read it with a GET of Path and the header `Range:
// bytes=<Offset>-<Offset+Length-1>`. That header is signed, so the URL gives access to no other range.
type LinkRange struct {
	Path   string      `json:"path"` // includes the query
	Offset int64       `json:"offset"`
	Length int64       `json:"length"`
	Frames []LinkFrame `json:"frames"`
}

// LinkFrame is one frame of a range (docs/reference/formats/chunks.md).
type LinkFrame struct {
	Stored uint32      `json:"stored"` // bytes
	Chunks []LinkChunk `json:"chunks"` // all chunks of the frame, in order
}

// LinkChunk is one chunk of a frame.
type LinkChunk struct {
	ID     digest.Digest `json:"id"`
	Length uint32        `json:"length"`
}

// Optional headers of requests for a disk's tree, frames and presigned URLs. They only influence which replica is read.
const (
	ZoneHeader        = "Loggia-Zone"         // the reader's zone
	AvoidStoresHeader = "Loggia-Avoid-Stores" // comma-separated Links.Store values whose URLs recently failed
	TrialHeader       = "Loggia-Trial"        // "1": the URLs are for a reachability test and do not count as load
)

// UncountedHeader, set to "1", says that a request for a disk's tree does not start a download.
const UncountedHeader = "Loggia-Uncounted"

// Query parameters that select a part of a disk's tree.
const (
	OutlineAboveParam = "outlineAbove" // omit the leaves if the disk has more chunks than this
	SpansParam        = "spans"        // send only the leaves of these spans, which are separated by commas
)

// MaxTreeSpans limits the spans in SpansParam.
const MaxTreeSpans = 64

// SeedHeader, in a request for frames, says that the client accepts deltas (docs/reference/formats/wire.md). Its value is the root
// of the client's seed in hexadecimal, or all zeros if that is unknown.
const SeedHeader = "Loggia-Seed"

// BootHint is the order in which a boot read one disk of a version.
type BootHint struct {
	LUN      int       `json:"lun"`               // -1 is the OS disk
	Root     string    `json:"root"`              // of the disk that was read
	Order    []byte    `json:"order,omitempty"`   // at most 24 KiB, as loggia nbd --record encodes it
	Recorded time.Time `json:"recorded,omitzero"` // read-only
}
