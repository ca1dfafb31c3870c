package peer

import (
	"context"
	"io"
	"net/http"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// Service is what the handlers need from the node.
type Service interface {
	// Member reports whether the node that a connection's certificate names belongs to the cluster.
	Member(node gallery.NodeID) bool
	// Propose commits a node's own report. This node must be the leader. Other command kinds give gallery.ErrForbidden.
	Propose(ctx context.Context, from gallery.NodeID, data []byte) ([]byte, error)
	Pong() Pong
	OwnLinks() []Link
	ExchangeLinks(from gallery.NodeID, in LinkExchange) LinkExchange
	Versions() Versions
	// InstalledKeys says which CA and gossip keys the node uses.
	InstalledKeys() InstalledKeys
	// ReadIndex returns an index that includes every write acknowledged before the call; this
	// node must lead (else gallery.ErrNoLeader).
	ReadIndex(ctx context.Context) (uint64, error)
	HashAt(index uint64) (StateHash, bool)
	Live() []Live
	// ReceiveProblems takes the caller's own problems, which replace those that it sent before.
	ReceiveProblems(from gallery.NodeID, problems []v1.Problem)
	Reads(disks []gallery.DiskID) []ReplicaReads
	// Have returns the pieces, announced after m, of a disk that is being replicated here. It waits a few seconds for
	// new ones. Any other disk has none.
	Have(ctx context.Context, disk gallery.DiskID, m replicate.Mark) replicate.Have
	// Frames writes frames with the wanted chunks of a disk, from a complete replica or one that is still being
	// written. If all slots are taken, it ends the stream with CodeBusy before the first frame. With links, it may
	// write presigned URLs instead of frames.
	Frames(ctx context.Context, to gallery.NodeID, disk gallery.DiskID, want []chunk.ID, links bool, w *wire.Writer) error
	// RepairFrames is Frames without presigned URLs, from any repository of the disk's domain.
	RepairFrames(ctx context.Context, to gallery.NodeID, disk gallery.DiskID, want []chunk.ID, w *wire.Writer) error
	// Deltas is Frames without presigned URLs, but writes deltas against base where it can.
	Deltas(ctx context.Context, to gallery.NodeID, disk gallery.DiskID, base Base, want []chunk.ID, w *wire.Writer) error
	// Outgoing wraps w in the bandwidth limits for traffic to a node. It may block.
	Outgoing(ctx context.Context, to gallery.NodeID, r FrameParams, w io.Writer) (Way, error)
	// Shares records another node's use of bandwidth limits, and returns this node's.
	Shares(from gallery.NodeID, s Shares) Shares
	// Forwarded serves the client requests that other nodes forward.
	Forwarded() http.Handler
}

// Way is the rate-limited writer of a response to another node.
type Way struct {
	io.Writer        // applies the limits
	Free      bool   // no limit applies
	Done      func() // releases it
}

// Live is the current progress of a transfer on the responding node.
type Live struct {
	Disk    gallery.DiskID `json:"disk"`
	Slot    int            `json:"slot"`
	Source  string         `json:"source,omitempty"`
	Total   int64          `json:"total"`
	Have    int64          `json:"have"`
	Sent    int64          `json:"sent"`
	Rate    float64        `json:"rate"`
	ETA     float64        `json:"eta,omitempty"`   // seconds
	Started int64          `json:"started"`         // Unix seconds
	Still   float64        `json:"still,omitempty"` // seconds for which it has waited for its source

	Sources []LiveSource `json:"sources,omitempty"`
	Retries int          `json:"retries,omitempty"`
	Wasted  int64        `json:"wasted,omitempty"`
	Deltas  bool         `json:"deltas,omitempty"` // the transfer may use them
	Saved   int64        `json:"saved,omitempty"`  // the part of Have that they saved

	// An import has no Disk. Total, Sent, Rate and ETA describe its current step.
	Import gallery.ImportID `json:"import,omitempty"`
	Step   string           `json:"step,omitempty"`
	Error  string           `json:"error,omitempty"` // of its last attempt

	// A replica that waits has its disk in Waiting. Slot, Step and Note describe it.
	// A transfer has a Note, and may have a Step, while its store holds it back.
	Waiting   gallery.DiskID `json:"waiting,omitempty"`
	Note      string         `json:"note,omitempty"`
	Tentative bool           `json:"tentative,omitempty"` // the reason of another node of the region takes precedence
}

// Left returns the bytes still to come.
func (l Live) Left() int64 { return max(0, l.Total-l.Have-l.Sent) }

// LiveSource is a source of a transfer.
type LiveSource struct {
	Name     string  `json:"name"`
	Bytes    int64   `json:"bytes"`
	Rate     float64 `json:"rate,omitempty"`
	InFlight int     `json:"inFlight,omitempty"`
	Failed   string  `json:"failed,omitempty"`
}

// CodeBusy is the code of an error record that asks for a retry. Its text is the time to wait.
const CodeBusy = "busy"

// IndexHeader carries the Raft index of a forwarded write. The forwarding node waits until it has applied that index
// before it responds, so that the client can read its own write there.
const IndexHeader = "Loggia-Index"

// MaxWant limits the chunks of one request for frames.
const MaxWant = 1 << 16
