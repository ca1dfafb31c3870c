package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/raftclient"
)

// Peers requests the transfers of other nodes.
type Peers interface {
	Live(ctx context.Context, node gallery.NodeID) ([]peer.Live, error)
}

// Transfers describes replicas, with the progress that it polls from the nodes that replicate them.
// Its methods are safe for concurrent use.
type Transfers struct {
	Self  gallery.NodeID
	State raftclient.State
	Own   *Registry // the transfers of this node
	Peers Peers
	Nodes interface{ Reaches(gallery.NodeID) bool }
	Clock steady.Source

	mu     sync.Mutex
	seen   map[gallery.NodeID]sighting // the last response of each node
	polled map[gallery.NodeID]time.Time
}

type sighting struct {
	live []peer.Live
	at   time.Time
}

// detail is the progress of a transfer and the age of that information.
type detail struct {
	peer.Live
	age time.Duration
}

// pollTimeout limits the requests to other nodes. For a node that does not respond in time, its last response is shown
// with its age.
const pollTimeout = time.Second

// Up to alwaysPolled nodes are polled for every request. More are polled at about pollsPerSecond in total, and their
// last responses are reused in between.
const (
	alwaysPolled   = 8
	pollsPerSecond = 50
)

// live gathers the transfers of all nodes that hold a claim, and all imports.
func (t *Transfers) live(ctx context.Context, v *state.View) map[gallery.ReplicaKey]detail {
	return t.gather(ctx, v, v.ClaimedReplicas(), t.importers(v, importingVersions(v)...))
}

// liveOf gathers the transfers of one version, and those that may share a bandwidth limit with them. Where a
// replica waits, it adds the transfers of that region, whose nodes know the reason.
func (t *Transfers) liveOf(ctx context.Context, v *state.View, row *gallery.ImageVersion) map[gallery.ReplicaKey]detail {
	var replicas []*gallery.Replica
	for _, d := range row.Disks {
		replicas = append(replicas, v.ReplicasOfDisk(d.Disk)...)
	}
	waiting := map[gallery.RegionName]bool{}
	for _, r := range replicas {
		if !r.Whole() && r.Claim == nil && v.PauseOf(r) == nil {
			waiting[r.Key.Region] = true
		}
	}
	replicas = slices.DeleteFunc(replicas, func(r *gallery.Replica) bool { return r.Claim == nil })
	if len(replicas) > 0 && len(v.Limits()) > 0 {
		return t.live(ctx, v)
	}
	if len(waiting) > 0 {
		for _, r := range v.ClaimedReplicas() {
			if waiting[r.Key.Region] {
				replicas = append(replicas, r)
			}
		}
	}
	return t.gather(ctx, v, replicas, t.importers(v, row))
}

// pollInterval is the least time between two polls of one of so many nodes.
func pollInterval(workers int) time.Duration {
	if workers <= alwaysPolled {
		return 0
	}
	return time.Duration(workers) * time.Second / pollsPerSecond
}

// due returns the workers that are to be polled now, and records that they are.
func (t *Transfers) due(workers map[gallery.NodeID]bool) (out []gallery.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.polled == nil {
		t.polled = map[gallery.NodeID]time.Time{}
		t.seen = map[gallery.NodeID]sighting{}
	}
	now := t.Clock.Now()
	interval := pollInterval(len(workers))
	for id := range workers {
		if id == t.Self || now.Sub(t.polled[id]).Abs() >= interval {
			t.polled[id] = now
			out = append(out, id)
		}
	}
	return out
}

// gather returns the transfers of claimed replicas. For each it uses only the report of the node that holds the claim,
// because another node's report may be from an earlier attempt. It adds the waits that those nodes report, and also polls
// importers, for Transfers.imports.
func (t *Transfers) gather(
	ctx context.Context, v *state.View, claimed []*gallery.Replica, importers []gallery.NodeID,
) map[gallery.ReplicaKey]detail {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	workers := map[gallery.NodeID]bool{}
	for _, r := range claimed {
		workers[r.Claim.Node] = true
	}
	for _, id := range importers {
		workers[id] = true
	}

	var work sync.WaitGroup
	for _, id := range t.due(workers) {
		work.Go(func() { t.poll(ctx, id) })
	}
	work.Wait()

	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[gallery.ReplicaKey]detail{}
	now := t.Clock.Now()
	added := map[gallery.NodeID]bool{}
	for _, r := range claimed {
		s := t.seen[r.Claim.Node]
		current := now.Sub(s.at) <= pollInterval(len(workers))+pollTimeout // the node has not missed a poll
		if current && !added[r.Claim.Node] {
			added[r.Claim.Node] = true
			addWaits(out, v, r.Key.Region, s.live)
		}
		if i := slices.IndexFunc(s.live, func(l peer.Live) bool { return l.Disk == r.Key.Disk && l.Slot == r.Key.Slot }); i >= 0 {
			d := detail{s.live[i], now.Sub(s.at)}
			if current {
				d.age = 0
			}
			out[r.Key] = d
		}
	}
	return out
}

func (t *Transfers) poll(ctx context.Context, id gallery.NodeID) {
	var live []peer.Live
	var err error
	switch {
	case id == t.Self:
		live = t.Own.Live()
	case t.Nodes.Reaches(id):
		live, err = t.Peers.Live(ctx, id)
	default:
		return
	}
	if err != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen[id] = sighting{live, t.Clock.Now()}
}

// replica describes a replica from the cluster state, updated with the progress of its running transfer.
func (t *Transfers) replica(v *state.View, p gallery.Replica, lun int, live map[gallery.ReplicaKey]detail) v1.Replica {
	out := v1.Replica{
		Disk:        string(p.Key.Disk),
		LUN:         lun,
		Slot:        p.Key.Slot,
		State:       string(p.State),
		Total:       p.Progress.Total,
		Have:        p.Progress.Have,
		Sent:        p.Progress.Sent,
		Left:        p.Progress.Left,
		Source:      p.Source,
		Attempts:    p.Attempts,
		Reason:      string(p.Reason),
		LastError:   p.LastError,
		NextRetry:   p.NextRetry,
		Started:     p.Started,
		Finished:    p.Finished,
		SentLocally: p.CopiedLocally,
		Unavailable: resource.Unavailable(p),
	}

	if s := v.Store(p.Store); s != nil {
		out.Store = s.Name
		out.Zone = s.Zone
	}
	disk := v.Disk(p.Key.Disk)
	if disk != nil {
		out.Compressed = disk.CompressedSize()
	}
	if p.Claim != nil {
		out.Node = string(p.Claim.Node)
	}

	if p.Whole() || out.Unavailable {
		unverified := v.UnverifiedReplica(p.Key.Disk)
		out.ReadingBack = !out.Unavailable && unverified != nil && unverified.Key == p.Key
		out.Left = 0
		if out.Total == 0 {
			out.Total = p.Stored // it was uploaded here
			out.Sent = p.Stored
			out.SentLocally = p.Stored
		}
		if p.Attempts == 0 { // created by the upload
			if disk != nil && disk.Origin == p.Key.Region { // the row counts the data of the bases as sent
				reused := min(disk.Deduplicated, out.Sent)
				out.Have, out.Sent = out.Have+reused, out.Sent-reused
			}
			out.SentLocally = out.Sent
		}
		return out
	}

	d, ok := live[p.Key]
	switch {
	case d.Waiting != "":
		t.explain(v, p, &d, &out)
	case ok:
		applyProgress(&out, d)
		out.SentLocally = sentLocally(p.Key.Region, d.Live)
		t.explain(v, p, &d, &out)
		if d.Note != "" && out.Paused == nil {
			out.ETANote = d.Note
		} else if out.Rate > 0 {
			out.ETANote = assumption(v, p, d.Live, live)
		}
	default:
		t.explain(v, p, nil, &out)
	}

	if out.Total == 0 && disk != nil {
		out.Total = disk.Stored // an upper bound, until the transfer has compared the manifests
		out.Left = max(0, out.Total-out.Have-out.Sent)
	}
	out.UpperBound = out.Left > 0 && (!ok || d.Deltas || d.Total == 0)
	return out
}

// applyProgress overrides the committed progress with that of the running transfer.
func applyProgress(out *v1.Replica, d detail) {
	out.Total = d.Total
	out.Have = d.Have
	out.Sent = d.Sent
	out.Left = max(0, d.Total-d.Have-d.Sent)
	out.Rate = d.Rate
	out.ETA = d.ETA
	out.Retries = d.Retries
	out.Wasted = d.Wasted
	out.SavedByDeltas = d.Saved
	if d.Source != "" {
		out.Source = d.Source
	}
	for _, s := range d.Sources {
		out.Sources = append(out.Sources,
			v1.ReplicaSource{Name: s.Name, Bytes: s.Bytes, Rate: s.Rate, InFlight: s.InFlight, Failed: s.Failed})
	}
	if d.age > time.Second {
		out.Age = d.age.Seconds()
	}
}

// Notes describes the incomplete replicas of a version in words.
func (t *Transfers) Notes(ctx context.Context, row *gallery.ImageVersion) map[gallery.ReplicaKey]string {
	v := t.State.View()
	live := t.liveOf(ctx, v, row)
	out := map[gallery.ReplicaKey]string{}
	for _, r := range v.ObservedStatus(row) {
		for _, p := range r.Replicas {
			if !p.Whole() {
				out[p.Key] = note(t.replica(v, p, 0, live))
			}
		}
	}
	return out
}

// Describer collects the running transfers once, and returns a function that describes any version of v.
func (b *Board) Describer(ctx context.Context, v *state.View) func(*gallery.ImageVersion) v1.VersionStatus {
	live := b.o.Transfers.live(ctx, v)
	return func(row *gallery.ImageVersion) v1.VersionStatus { return b.version(v, row, live) }
}
