package bandwidth

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/pace"
)

// Peers tells other nodes about limits.
type Peers interface {
	Shares(ctx context.Context, node gallery.NodeID, own peer.Shares) (peer.Shares, error)
}

// Options is what a Steering needs.
type Options struct {
	Self    gallery.NodeID
	Region  gallery.RegionName
	Watched func() (*state.View, *state.Watch)
	State   func() *state.View
	Peers   Peers
	Now     func() time.Time // with the process's monotonic count, as that of time.Now
	Log     *slog.Logger
}

// Steering is safe for use by many goroutines.
type Steering struct {
	o     Options
	pacer *pace.Pacer
	poke  chan struct{} // a limit came into use

	mu sync.Mutex
	// neighbors are the other nodes of the region, each of which has its even share of the limits.
	neighbors map[gallery.NodeID]*neighbor
	rates     map[pace.Key]int64 // the region's limits, as apply found them last
	uses      map[pace.Key]use
	startedAt time.Time
	// sources are the nodes that this one takes something from.
	sources map[gallery.NodeID]*source
	serial  int // of what sources were told last
	// sharers is what receivers said last.
	sharers map[gallery.NodeID]sharer
	inflow  int64     // what may arrive here, in bytes per second; 0: there is no limit
	counted time.Time // when the rates of sources were last taken
}

// sharer is what a receiver said last of how its limits are divided.
type sharer struct {
	peer.Sharers // without the serial
	serial       int
	at           time.Time // when it came
	open         int       // requests
}

// reorderWindow is how long what a receiver says may be on its way; what has an earlier serial and comes within that time is older.
const reorderWindow = 10 * time.Second

// New returns a Steering; Run keeps it up to date.
func New(o Options) *Steering {
	s := &Steering{o: o, pacer: pace.New(nil), poke: make(chan struct{}, 1), startedAt: o.Now(), counted: o.Now(), serial: int(o.Now().UnixMicro()),
		neighbors: map[gallery.NodeID]*neighbor{}, rates: map[pace.Key]int64{}, uses: map[pace.Key]use{}, sources: map[gallery.NodeID]*source{},
		sharers: map[gallery.NodeID]sharer{}}
	s.pacer.OnStart(s.wake)
	return s
}

// wake makes the nodes tell each other at once.
func (s *Steering) wake() {
	select {
	case s.poke <- struct{}{}:
	default:
	}
}

// remoteRegion returns the region of a node of another region; empty: what goes there is not limited.
func (s *Steering) remoteRegion(id gallery.NodeID) gallery.RegionName {
	if n := s.o.State().Node(id); n != nil && n.Region != s.o.Region {
		return n.Region
	}
	return ""
}

// Outgoing returns w at the pace of what may go to a node of another region, for a transfer of a class. It may wait: a transfer
// that is slow holds little of this node's memory, and no place of another one.
func (s *Steering) Outgoing(ctx context.Context, to gallery.NodeID, r peer.Asked, w io.Writer) (peer.Way, error) {
	region := s.remoteRegion(to)
	if region == "" {
		return peer.Way{Writer: w, Free: true, Done: func() {}}, nil
	}
	s.recordReceiver(to, r.Sharers, 1)
	f := s.pacer.Flow(string(to)+" "+string(r.Disk), r.Class, nodeOut, regionOut, pairTo(region), arriveAt(to))
	leave, err := f.Enter(ctx)
	if err != nil {
		f.Close()
		s.recordReceiver(to, r.Sharers, -1)
		return peer.Way{}, err
	}
	return peer.Way{Writer: pace.NewWriter(ctx, w, f), Free: !f.Limited(), Done: func() {
		leave()
		f.Close()
		s.recordReceiver(to, r.Sharers, -1)
	}}, nil
}

// Free implements peer.Steering.
func (s *Steering) Free(from gallery.NodeID) bool {
	region := s.remoteRegion(from)
	return region == "" || !slices.ContainsFunc(s.o.State().Limits(), func(l *gallery.Limit) bool {
		k := l.Key
		return k.FromNode == from || k.ToNode == s.o.Self || k.From == region && (k.To == "" || k.To == s.o.Region) || k.From == "" && k.To == s.o.Region
	})
}

// Arriving returns body at the pace of what may arrive from a node of another region, and counts it. done ends it.
func (s *Steering) Arriving(ctx context.Context, from gallery.NodeID, r peer.Asked, body io.Reader) (paced io.Reader, done func()) {
	if s.remoteRegion(from) == "" {
		return body, func() {}
	}
	f := s.pacer.Flow(string(r.Disk), r.Class, nodeIn, regionIn)
	return pace.NewReader(ctx, s.counting(from, body), f), f.Close
}

// recordReceiver notes what a receiver says of its limits, and how many of its requests are open.
func (s *Steering) recordReceiver(to gallery.NodeID, n peer.Sharers, open int) {
	s.mu.Lock()
	was, now := s.sharers[to], s.o.Now()
	next := sharer{n, n.Serial, now, 0}
	next.Sharers.Serial = 0
	// What a request said when it began may be old when it ends; and what was said after it may have come first, over a connection that was there.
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
