package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
)

// detail is a transfer and how old the word of it is.
type detail struct {
	peer.Live
	age time.Duration
}

// askFor bounds the question to other nodes: who does not answer in time is shown with the age of
// the last answer.
const askFor = time.Second

// Up to alwaysPolled nodes are polled for every request. More are polled at about pollsPerSecond in total, and their
// last responses are reused in between.
const (
	alwaysPolled   = 8
	pollsPerSecond = 50
)

// live gathers the transfers of all nodes that hold a claim.
func (b *Board) live(ctx context.Context, v *state.View) map[gallery.ReplicaKey]detail {
	return b.gather(ctx, v.ClaimedReplicas())
}

// liveOf gathers the transfers of one version, and those that may share a bandwidth limit with them.
func (b *Board) liveOf(ctx context.Context, v *state.View, row *gallery.ImageVersion) map[gallery.ReplicaKey]detail {
	var replicas []*gallery.Replica
	for _, d := range row.Disks {
		replicas = append(replicas, v.ReplicasOfDisk(d.Disk)...)
	}
	replicas = slices.DeleteFunc(replicas, func(r *gallery.Replica) bool { return r.Claim == nil })
	if len(replicas) > 0 && len(v.Limits()) > 0 {
		return b.live(ctx, v)
	}
	return b.gather(ctx, replicas)
}

// pollInterval is the least time between two polls of one of so many nodes.
func pollInterval(workers int) time.Duration {
	if workers <= alwaysPolled {
		return 0
	}
	return time.Duration(workers) * time.Second / pollsPerSecond
}

// due returns the workers that are to be polled now, and records that they are.
func (b *Board) due(workers map[gallery.NodeID]bool) (out []gallery.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now, interval := b.o.Now(), pollInterval(len(workers))
	for id := range workers {
		if id == b.o.Self || now.Sub(b.polled[id]).Abs() >= interval {
			b.polled[id], out = now, append(out, id)
		}
	}
	return out
}

// gather returns the transfers of claimed replicas. Of a copy only the node that has its claim tells: what another one said last may be older.
func (b *Board) gather(ctx context.Context, claimed []*gallery.Replica) map[gallery.ReplicaKey]detail {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	workers := map[gallery.NodeID]bool{}
	for _, r := range claimed {
		workers[r.Claim.Node] = true
	}
	var work sync.WaitGroup
	for _, id := range b.due(workers) {
		work.Go(func() { b.ask(ctx, id) })
	}
	work.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	out := map[gallery.ReplicaKey]detail{}
	now := b.o.Now()
	for _, r := range claimed {
		s := b.seen[r.Claim.Node]
		if i := slices.IndexFunc(s.live, func(l peer.Live) bool { return l.Disk == r.Key.Disk && l.Slot == r.Key.Slot }); i >= 0 {
			d := detail{s.live[i], now.Sub(s.at)}
			if d.age <= pollInterval(len(workers))+askFor {
				d.age = 0 // the node has not missed a poll
			}
			out[r.Key] = d
		}
	}
	return out
}

func (b *Board) ask(ctx context.Context, id gallery.NodeID) {
	var live []peer.Live
	var err error
	if id == b.o.Self {
		live = b.o.Own()
	} else {
		live, err = b.o.Peers.Live(ctx, id)
	}
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seen[id] = sighting{live, b.o.Now()}
}
