// Package fleet is the node's side of the agent protocol (ADR 44).
//
// Any node serves an agent's request from its own state, and notes the contact in memory. A sender delivers the
// contacts to the leader's tracker, which keeps them in memory and proposes only what has changed (M10).
//
// A release is paced on its way out and back. topics wakes the waiting polls over some seconds, and they share a read
// barrier and its offers. The agents' next polls queue in admission.Intake. The sender and the tracker batch their reports.
package fleet

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/longpoll"
	"loggia/internal/steady"
	"loggia/node/raftclient"
)

// Options is what a Fleet needs.
type Options struct {
	Self        gallery.NodeID
	Region      gallery.RegionName
	State       raftclient.State
	Reporter    raftclient.Reporter
	Raft        Raft
	CutOff      func() bool // see v1.AgentSyncResult.CutOff
	Peers       Peers
	Reads       Reads
	Intake      *admission.Intake
	Connections *longpoll.Pool
	Clock       steady.Source // cluster time
	Log         *slog.Logger
}

// Raft tells which node leads.
type Raft interface {
	Leader() (gallery.NodeID, bool)
	// Stalled fails while the cluster has a leader whose entries do not reach this node. Leader then returns false.
	Stalled() error
}

// Reads reports whether a leader has confirmed the local state as current. *raftclient.Reads implements it.
type Reads interface {
	Confirm(context.Context) bool
}

// Peers passes a Request to the leader's Receive, and decodes its Response. *peer.Client implements it.
type Peers interface {
	HostContacts(ctx context.Context, leader gallery.NodeID, request, response any) error
}

// Catalog reads a version with its image and signatures, as the context's principal. manage.Offers implements it.
type Catalog interface {
	Offer(ctx context.Context, galleryName, image, selector string, region gallery.RegionName) (v1.Offer, error)
}

// Fleet is safe for concurrent use.
type Fleet struct {
	o        Options
	contacts contactLog
	polls    polls
	topics   topics
	values   valueCache
	barriers admission.Batcher[*barrier]
	tracker  atomic.Pointer[tracker] // nil unless this node leads

	leaderless atomic.Bool // a wait for an election has timed out, and no leader was seen since

	requests, changes, deferred atomic.Int64
}

// New returns a Fleet. It needs Run, and Lead while the node is the leader.
func New(o Options) *Fleet {
	return &Fleet{o: o,
		contacts: contactLog{start: time.Now(), hosts: map[gallery.HostID][]*entry{}, wake: make(chan struct{}, 1)},
		polls:    polls{hosts: map[gallery.HostID][]*poll{}},
		topics:   topics{state: o.State, intake: o.Intake, groups: map[observation]*group{}}}
}

// Run delivers contacts to the leader. When ctx ends, it also ends the waiting requests and refuses new ones.
func (f *Fleet) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, f.polls.stop)()
	(&sender{fleet: f}).run(ctx)
	f.polls.stop()
	return nil
}

// notify wakes the receiver of a channel that has a buffer of 1.
func notify(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
