package peer

import (
	"context"
	"io"
	"net/http"
	"strconv"

	"loggia/gallery"
	"loggia/transfer/pace"
)

// Sharers says how a receiver's bandwidth limits are divided.
type Sharers struct {
	Part  int `json:"part"`            // the sender's part of the receiving node's limit, in thousandths
	Nodes int `json:"nodes"`           // the region's limit is divided evenly among this many nodes, if Share is 0
	Share int `json:"share,omitempty"` // the receiving node's part of its region's limit, in millionths; 0 if unset
	// Serial orders the receiver's messages, which can overtake each other on different connections. It is 0 if unset.
	Serial int `json:"serial,omitempty"`
}

// Valid returns s with valid values. An impossible value is replaced by the smallest part.
func (s Sharers) Valid() Sharers {
	return Sharers{min(max(s.Part, 1), Whole), min(max(s.Nodes, 1), maxNodes), min(max(s.Share, 0), Millionths), max(s.Serial, 0)}
}

// Of returns the sender's part of a limit of the receiver's region, in bytes per second.
func (s Sharers) Of(rate int64) int64 {
	rate = rate * int64(s.Part) / Whole
	if s.Share > 0 {
		return int64(float64(rate) * float64(s.Share) / Millionths)
	}
	return rate / int64(max(s.Nodes, 1))
}

// Millionths is the Share that stands for a region's whole limit.
const Millionths = 1_000_000

// Whole is the Part of a sole sender.
const Whole = 1000

const maxNodes = 1000

// FrameParams holds the parameters of a request for frames.
type FrameParams struct {
	Disk    gallery.DiskID
	Class   pace.Class
	Sharers Sharers
	Links   bool  // the receiver accepts presigned URLs
	Base    *Base // nil: the receiver accepts no deltas
	Repair  bool  // the chunks may come from any repository of the disk's domain

	Measurement bool // the request only compares manifests, so it does not queue behind the disk's data
}

// Limiter enforces the bandwidth limits on what a Client receives.
type Limiter interface {
	// Begin registers a request to a node until end is called. If the division of limits changes meanwhile, that node
	// is notified.
	Begin(to gallery.NodeID) (n Sharers, end func())
	// Free reports whether this node knows of no limit on traffic from a node.
	Free(from gallery.NodeID) bool
	// Arriving wraps body in the bandwidth limits. Call done when it has been read.
	Arriving(ctx context.Context, from gallery.NodeID, r FrameParams, body io.Reader) (paced io.Reader, done func())
}

type classKey struct{}

// WithClass sets the priority class of a context's requests, which may change while they run. It travels in the
// context, so that the layers between the caller and this client need not know about classes.
func WithClass(ctx context.Context, class func() pace.Class) context.Context {
	return context.WithValue(ctx, classKey{}, class)
}

func classOf(ctx context.Context) pace.Class {
	if class, ok := ctx.Value(classKey{}).(func() pace.Class); ok {
		return class()
	}
	return pace.Normal
}

type measurementKey struct{}

// WithMeasurement marks a context's requests as those of a manifest comparison that runs beside the disk's transfer.
// A sender with a small bandwidth limit would otherwise serve them only after the transfer's earlier requests.
func WithMeasurement(ctx context.Context) context.Context {
	return context.WithValue(ctx, measurementKey{}, true)
}

func isMeasurement(ctx context.Context) bool { return ctx.Value(measurementKey{}) != nil }

// The headers of a request for frames. A node that does not know them treats all requests equally.
const (
	classHeader  = "Loggia-Class"
	partHeader   = "Loggia-Part"
	nodesHeader  = "Loggia-Nodes"
	shareHeader  = "Loggia-Share"
	serialHeader = "Loggia-Serial"
	linksHeader  = "Loggia-Links"
	repairHeader = "Loggia-Repair"

	measurementHeader = "Loggia-Measurement"
)

func (a FrameParams) header() http.Header {
	h := http.Header{
		classHeader:  {a.Class.String()},
		partHeader:   {strconv.Itoa(a.Sharers.Part)},
		nodesHeader:  {strconv.Itoa(a.Sharers.Nodes)},
		shareHeader:  {strconv.Itoa(a.Sharers.Share)},
		serialHeader: {strconv.Itoa(a.Sharers.Serial)},
	}
	if a.Links {
		h[linksHeader] = []string{"1"}
	}
	if a.Repair {
		h[repairHeader] = []string{"1"}
	}
	if a.Measurement {
		h[measurementHeader] = []string{"1"}
	}
	a.Base.addTo(h)
	return h
}

func readFrameParams(r *http.Request) FrameParams {
	number := func(name string, otherwise int) int {
		n, err := strconv.Atoi(r.Header.Get(name))
		if err != nil {
			return otherwise
		}
		return n
	}
	return FrameParams{
		Disk:    gallery.DiskID(r.PathValue("disk")),
		Class:   pace.ParseClass(r.Header.Get(classHeader)),
		Links:   r.Header.Get(linksHeader) == "1",
		Repair:  r.Header.Get(repairHeader) == "1",
		Sharers: Sharers{number(partHeader, Whole), number(nodesHeader, 1), number(shareHeader, 0), number(serialHeader, 0)}.Valid(),

		Measurement: r.Header.Get(measurementHeader) == "1",
	}
}

// Shares is a node's message about bandwidth limits. It tells the other nodes of its region which limits it uses, and
// tells its sources their part of them.
type Shares struct {
	Active  []string `json:"active,omitempty"`
	Sharers *Sharers `json:"sharers,omitempty"`
	Parts   *Parts   `json:"parts,omitempty"` // only within a region; nil if the node lends nothing
}

// Parts is how two nodes of a region negotiate the region's limits. Values are millionths of each limit.
type Parts struct {
	Wants map[string]int `json:"wants,omitempty"` // what the sender could use
	// Lent is the part of one node's even share that the other may use. In a response, it is valid for a period that
	// node/data/bandwidth defines, counted from the request. In a request, it revokes anything lent above that amount.
	Lent   map[string]int `json:"lent,omitempty"`
	Serial uint64         `json:"serial"` // increases with each change of Lent
	Seen   uint64         `json:"seen"`   // the last Serial received from the other node
}
