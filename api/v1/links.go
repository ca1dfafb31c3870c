package v1

import "loggia/internal/digest"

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

// LinkFrame is one frame of a range (docs/reference/formats/frame.md).
type LinkFrame struct {
	Stored uint32      `json:"stored"` // bytes
	Chunks []LinkChunk `json:"chunks"` // all chunks of the frame, in order
}

// LinkChunk is one chunk of a frame.
type LinkChunk struct {
	ID     digest.Digest `json:"id"`
	Length uint32        `json:"length"`
}
