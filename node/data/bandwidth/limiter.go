// Package bandwidth enforces the configured bandwidth limits on this node's traffic to and from other regions.
package bandwidth

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
	"loggia/transfer/pace"
)

// Peers sends bandwidth messages to other nodes.
type Peers interface {
	Shares(ctx context.Context, node gallery.NodeID, own peer.Shares) (peer.Shares, error)
}

type Options struct {
	Self   gallery.NodeID
	Region gallery.RegionName
	State  raftclient.State
	Peers  Peers
	Clock  steady.Source // must include a monotonic reading, like time.Now
	Log    *slog.Logger
}

// Limiter applies the bandwidth limits to this node's transfers. It is safe for concurrent use.
type Limiter struct {
	o     Options
	pacer *pace.Pacer
	wake  schedule.Trigger // requests an immediate exchange

	mu sync.Mutex
	// neighbors are the other nodes of the region.
	neighbors map[gallery.NodeID]*neighbor
	rates     map[pace.Key]int64 // the region's limits at the last apply
	uses      map[pace.Key]use
	startedAt time.Time
	// sources are the nodes from which this node downloads.
	sources map[gallery.NodeID]*source
	serial  int // of the last message to a source
	// sharers holds the last message from each node that downloads from this one.
	sharers map[gallery.NodeID]sharer
	inflow  int64     // inbound limit in bytes per second; 0: unlimited
	counted time.Time // time of the last measurement of the sources
}

// sharer is a receiver's last message about how it divides its inbound limits.
type sharer struct {
	peer.Sharers // without the serial
	serial       int
	at           time.Time // when it arrived
	open         int       // requests
}

// reorderWindow is how long a receiver's message may be in transit. Within it, messages with a lower serial are ignored.
const reorderWindow = 10 * time.Second

// New returns a Limiter. Call Run to keep its limits up to date.
func New(o Options) *Limiter {
	s := &Limiter{
		o:         o,
		pacer:     pace.New(nil),
		wake:      schedule.NewTrigger(),
		startedAt: o.Clock.Now(),
		counted:   o.Clock.Now(),
		serial:    int(o.Clock.Now().UnixMicro()),
		neighbors: map[gallery.NodeID]*neighbor{},
		rates:     map[pace.Key]int64{},
		uses:      map[pace.Key]use{},
		sources:   map[gallery.NodeID]*source{},
		sharers:   map[gallery.NodeID]sharer{},
	}
	s.pacer.OnStart(s.wake.Poke)
	return s
}

// remoteRegion returns the region of a node, or "" if it is in this region or unknown. Such traffic is not limited.
func (s *Limiter) remoteRegion(id gallery.NodeID) gallery.RegionName {
	if n := s.o.State.View().Node(id); n != nil && n.Region != s.o.Region {
		return n.Region
	}
	return ""
}

// Outgoing wraps w with the limits for sending to a node. Under a small limit it blocks until the transfer has a free
// stream slot, so that slow transfers hold little memory.
func (s *Limiter) Outgoing(ctx context.Context, to gallery.NodeID, r peer.FrameParams, w io.Writer) (peer.Way, error) {
	region := s.remoteRegion(to)
	if region == "" {
		return peer.Way{Writer: w, Free: true, Done: func() {}}, nil
	}
	s.recordReceiver(to, r.Sharers, 1)
	f := s.pacer.Flow(string(to)+" "+flowName(r), r.Class, nodeOut, regionOut, pairTo(region), arriveAt(to))
	leave, err := f.Enter(ctx)
	if err != nil {
		f.Close()
		s.recordReceiver(to, r.Sharers, -1)
		return peer.Way{}, err
	}
	return peer.Way{
		Writer: pace.NewWriter(ctx, w, f),
		Free:   !f.Limited(),
		Done: func() {
			leave()
			f.Close()
			s.recordReceiver(to, r.Sharers, -1)
		},
	}, nil
}

// flowName names the transfer that a request belongs to. A measurement has its own stream slots, because each response
// with the disk's data can hold one for longer than the measurement waits.
func flowName(r peer.FrameParams) string {
	if r.Measurement {
		return string(r.Disk) + " measurement"
	}
	return string(r.Disk)
}

// Free implements peer.Limiter.
func (s *Limiter) Free(from gallery.NodeID) bool {
	region := s.remoteRegion(from)
	return region == "" || !slices.ContainsFunc(s.o.State.View().Limits(), func(l *gallery.Limit) bool {
		k := l.Key
		return k.FromNode == from || k.ToNode == s.o.Self ||
			k.From == region && (k.To == "" || k.To == s.o.Region) || k.From == "" && k.To == s.o.Region
	})
}

// Arriving wraps body with the inbound limits and counts its bytes. The caller must call done afterwards.
func (s *Limiter) Arriving(ctx context.Context, from gallery.NodeID, r peer.FrameParams, body io.Reader) (paced io.Reader, done func()) {
	if s.remoteRegion(from) == "" {
		return body, func() {}
	}
	f := s.pacer.Flow(flowName(r), r.Class, nodeIn, regionIn)
	return pace.NewReader(ctx, s.counting(from, body), f), f.Close
}

// recordReceiver records a receiver's division of its limits, and adds open to its count of requests.
func (s *Limiter) recordReceiver(to gallery.NodeID, n peer.Sharers, open int) {
	s.mu.Lock()
	was, now := s.sharers[to], s.o.Clock.Now()
	next := sharer{n, n.Serial, now, 0}
	next.Sharers.Serial = 0
	// Ignore stale divisions: one repeated at the end of a request, or one that a newer message has overtaken.
	if open < 0 || n.Serial > 0 && n.Serial < was.serial && now.Sub(was.at) < reorderWindow {
		next = was
	}
	next.open = was.open + open
	s.sharers[to] = next
	s.mu.Unlock()
	if was.Sharers != next.Sharers || was.open == 0 {
		s.apply()
	}
}
