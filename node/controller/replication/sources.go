package replication

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/schedule"
	"loggia/node/data/stores"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/replicate"
	"loggia/transfer/serve"
)

// Finder finds the sources of a disk. It is safe for concurrent use.
type Finder struct {
	Self    gallery.NodeID
	Region  gallery.RegionName
	Repos   *stores.RepositoryCache
	Peers   *peer.Client
	Scratch *buffer.Pool
	Serve   serve.Options
	Damage  *stores.DamageQueue
	Nodes   schedule.Roster // nodes that seem dead are used only as a last resort
}

// Of implements Sources. It prefers this node's other readable repositories, and then the region's other nodes. Otherwise
// it returns the nodes of regions with a complete replica, followed by peers that are replicating the disk. If no
// complete replica is left, it returns the sources with remains of one.
func (f *Finder) Of(v *state.View, disk *gallery.Disk, but gallery.ReplicaKey) []replicate.Source {
	var local, silent []replicate.Source // silent: damaged, or in stores that were recently unreadable
	var remote []*sourceNode
	seen := map[gallery.NodeID]bool{f.Self: true}
	near := false // another node of this region holds the disk

	rows := slices.Clone(v.ReplicasOfDisk(disk.ID))
	// Newest replicas first, to keep load off the origin.
	slices.SortStableFunc(rows, func(a, b *gallery.Replica) int { return b.Finished.Compare(a.Finished) })

	var origin gallery.RegionName
	for _, r := range rows {
		if !r.Whole() || r.Key == but {
			continue
		}
		origin = r.Key.Region
		if r.Key.Region == f.Region && f.Repos.Has(r.Store) {
			s := f.local(v, r)
			if v.Standing(r).In(state.Reachable) {
				local = append(local, s)
			} else {
				silent = append(silent, s)
			}
			continue
		}

		for _, n := range storageNodes(v, r.Key.Region) {
			if !seen[n.ID] {
				seen[n.ID] = true
				remote = append(remote, &sourceNode{f: f, id: n.ID, region: n.Region, disk: disk.ID, far: f.far(v, n.Region)})
				near = near || n.Region == f.Region
			}
		}
	}

	if len(local) > 0 {
		return local
	}
	if len(remote) == 0 && len(silent) > 0 {
		return silent
	}
	if len(remote) == 0 {
		return f.remains(v, disk, but)
	}

	for _, n := range remote {
		if n.region != origin {
			n.order = 1
		}
	}
	if f.regionCanSupply(v, rows, but) {
		remote = slices.DeleteFunc(remote, func(n *sourceNode) bool { return n.region != f.Region })
	}

	if reached := slices.DeleteFunc(slices.Clone(remote), (*sourceNode).unreachable); len(reached) > 0 {
		remote = reached
	}
	out := f.sorted(remote)
	if near || len(out) == 0 {
		return out
	}
	return append(out, f.peerNodes(v, rows, seen)...)
}

// storageNodes returns the nodes of a region except witnesses, which have no store.
func storageNodes(v *state.View, region gallery.RegionName) []*gallery.Node {
	return slices.DeleteFunc(v.Nodes(region), func(n *gallery.Node) bool { return n.Seat == gallery.SeatWitness })
}

// probeTimeout is long enough for the client of the peer API to notice a missing response.
const probeTimeout = 5 * time.Second

// Probe implements Sources. A stalled stream alone does not show that its link is down, since the source's store or a
// bandwidth limit may be the cause. A small request does, and its client records the outcome.
func (f *Finder) Probe(ctx context.Context, v *state.View, regions []gallery.RegionName) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var work sync.WaitGroup
	for _, n := range f.nodesOf(v, regions, "") {
		work.Go(func() { _, _ = f.Peers.Term(ctx, n.id) })
	}
	work.Wait()
}

// regionCanSupply reports whether another node of this region has a healthy replica, so that nothing needs to come
// from other regions. After a failed attempt, they are used as well.
func (f *Finder) regionCanSupply(v *state.View, rows []*gallery.Replica, target gallery.ReplicaKey) bool {
	if r := v.Replica(target); r != nil && r.LastError != "" {
		return false
	}
	healthy := func(r *gallery.Replica) bool {
		return r.Key != target && r.Key.Region == f.Region && v.Standing(r).In(state.Reachable)
	}
	livePeer := func(n *gallery.Node) bool { return n.ID != f.Self && f.Nodes.Reaches(n.ID) }
	return slices.ContainsFunc(rows, healthy) && slices.ContainsFunc(storageNodes(v, f.Region), livePeer)
}

// Holders returns every source that has, or once had, a complete replica of the disk, nearest first. That includes kept
// copies. If but is zero, no replica is at fault, so the region's other nodes may read what this one cannot.
func (f *Finder) Holders(v *state.View, disk *gallery.Disk, but gallery.ReplicaKey) (out []replicate.Source) {
	rows := slices.DeleteFunc(v.ReplicasOfDisk(disk.ID), func(r *gallery.Replica) bool {
		return !r.Whole() && !r.Remains() || r.Key == but
	})
	for _, t := range v.KeptCopiesOfDisk(disk.ID) {
		if k := t.Repository; !t.Root.IsZero() {
			rows = append(rows, &gallery.Replica{
				Key:    gallery.ReplicaKey{Disk: disk.ID, Region: v.Store(k.Store).Region, Slot: k.Slot},
				Domain: k.Domain,
				Store:  k.Store,
			})
		}
	}
	var regions []gallery.RegionName
	for _, r := range rows {
		local := r.Key.Region == f.Region && f.Repos.Has(r.Store) && f.Repos.Down(r.Store) == nil
		ownFault := but == gallery.ReplicaKey{}
		if local && !(ownFault && f.Repos.Loading(r.Repository())) {
			out = append(out, f.local(v, r))
		}
		if !local || ownFault {
			regions = append(regions, r.Key.Region)
		}
	}
	return append(out, f.sorted(f.nodesOf(v, regions, disk.ID))...)
}

// Repairers returns the other nodes of all regions that store anything in a disk's domain, nearest first.
func (f *Finder) Repairers(v *state.View, disk *gallery.Disk) []replicate.Source {
	var regions []gallery.RegionName
	for _, r := range v.ReplicasOfDisk(disk.ID) {
		regions = append(regions, r.Key.Region)
	}
	for _, t := range v.KeptCopiesOfDisk(disk.ID) {
		regions = append(regions, v.Store(t.Repository.Store).Region)
	}
	for _, s := range v.Stores("") {
		if slices.ContainsFunc(v.RepositoriesOfStore(s.ID), func(r *gallery.Repository) bool { return r.Key.Domain == disk.Domain }) {
			regions = append(regions, s.Region)
		}
	}
	nodes := f.nodesOf(v, regions, disk.ID)
	for _, n := range nodes {
		n.repair = true
	}
	return f.sorted(nodes)
}

// nodesOf returns each node of some regions once, except this one.
func (f *Finder) nodesOf(v *state.View, regions []gallery.RegionName, disk gallery.DiskID) (out []*sourceNode) {
	seen := map[gallery.NodeID]bool{f.Self: true}
	for _, region := range regions {
		for _, n := range storageNodes(v, region) {
			if !seen[n.ID] {
				seen[n.ID] = true
				out = append(out, &sourceNode{f: f, id: n.ID, region: n.Region, disk: disk, far: f.far(v, n.Region)})
			}
		}
	}
	return out
}

// remains returns the sources for a disk that has no complete replica. Its partial replicas together may have every
// chunk. If the target is the only one, it becomes its own source: for the first attempt, and again whenever its
// repository's index has changed, because a repair may have found the chunks that it lacked.
func (f *Finder) remains(v *state.View, disk *gallery.Disk, target gallery.ReplicaKey) []replicate.Source {
	out := f.Holders(v, disk, target)
	r := v.Replica(target)
	if len(out) == 0 && r != nil && r.Remains() && (len(r.Tried) == 0 || v.Repository(r.Repository()).Changed > slices.Max(r.Tried)) {
		return []replicate.Source{f.local(v, r)}
	}
	return out
}

// sorted orders nodes by whether this node reaches them, then with this region's first, then by link cost.
func (f *Finder) sorted(remote []*sourceNode) (out []replicate.Source) {
	rank := func(n *sourceNode) int {
		rank := 0
		if n.region != f.Region {
			rank++
		}
		if n.unreachable() {
			rank += 2
		}
		return rank
	}
	slices.SortStableFunc(remote, func(a, b *sourceNode) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), replicate.CompareDistance(a.far, b.far))
	})
	for _, n := range remote {
		// Use a node that seems dead only if there is no other.
		if len(out) > 0 && n.unreachable() && !f.Nodes.Alive(n.id) {
			continue
		}
		out = append(out, n)
	}
	return out
}

// peerNodes returns one node of each other region that is replicating the disk, nearest first. That is the lease holder,
// or any live node if there is no lease yet. Regions with a complete replica are skipped, because they copy further ones
// locally.
func (f *Finder) peerNodes(v *state.View, rows []*gallery.Replica, but map[gallery.NodeID]bool) []replicate.Source {
	var found []*peerNode
	done := map[gallery.RegionName]bool{f.Region: true}
	for _, r := range rows {
		done[r.Key.Region] = done[r.Key.Region] || r.Whole()
	}

	for _, claimed := range []bool{true, false} {
		for _, r := range rows {
			if done[r.Key.Region] || (r.Claim != nil) != claimed || !claimed && r.LastError != "" {
				continue
			}
			for _, n := range storageNodes(v, r.Key.Region) {
				if (!claimed || r.Claim.Node == n.ID) && !but[n.ID] && f.Nodes.Reaches(n.ID) {
					done[r.Key.Region] = true
					m := &peerNode{sourceNode{f: f, id: n.ID, region: n.Region, disk: r.Key.Disk, far: f.far(v, n.Region)}}
					if claimed {
						m.order = r.Claim.Epoch
					}
					found = append(found, m)
					break
				}
			}
		}
	}

	slices.SortStableFunc(found, func(a, b *peerNode) int { return replicate.CompareDistance(a.far, b.far) })
	out := make([]replicate.Source, len(found))
	for i, m := range found {
		out[i] = m
	}
	return out
}

// far returns 1 plus the configured link cost to a region, or 0 if there is none. This region gets 1 if it has a cost to
// any other.
func (f *Finder) far(v *state.View, region gallery.RegionName) uint32 {
	if d := v.Distance(gallery.PairOf(f.Region, region)); d != nil {
		return 1 + d.Distance
	}
	fromHere := func(d *gallery.Distance) bool { return d.Pair.A == region || d.Pair.B == region }
	if region == f.Region && slices.ContainsFunc(v.Distances(), fromHere) {
		return 1
	}
	return 0
}

// sourceNode is another node that holds the disk.
type sourceNode struct {
	f      *Finder
	id     gallery.NodeID
	region gallery.RegionName
	disk   gallery.DiskID
	far    uint32
	order  uint64
	repair bool // it is asked for chunks from its whole domain
}

func (n *sourceNode) unreachable() bool { return !n.f.Nodes.Reaches(n.id) }

// Order implements replicate.Ordered.
func (n *sourceNode) Order() uint64 { return n.order }

// Distance implements replicate.Distant.
func (n *sourceNode) Distance() uint32 { return n.far }

// peerNode is a node that is replicating the same disk.
type peerNode struct{ sourceNode }

// Region implements replicate.Member.
func (m *peerNode) Region() string { return string(m.region) }

// Have implements replicate.Member.
func (m *peerNode) Have(ctx context.Context, mark replicate.Mark) (replicate.Have, error) {
	return m.f.Peers.Have(ctx, m.id, m.disk, mark)
}

// Key implements replicate.Keyed: a region may have several nodes.
func (n *sourceNode) Key() string { return string(n.id) }

// Name implements replicate.Source.
func (n *sourceNode) Name() string { return string(n.region) }

// Connections implements replicate.Wide.
func (n *sourceNode) Connections() int { return n.f.Peers.Connections(n.id) }

// Fetch implements replicate.Source.
func (n *sourceNode) Fetch(ctx context.Context, want []chunk.ID, fn func(frames []replicate.Arrived) error) ([]chunk.ID, error) {
	if n.repair {
		return n.f.Peers.RepairFrames(ctx, n.id, n.disk, n.f.Scratch, want, fn)
	}
	return n.f.Peers.Frames(ctx, n.id, n.disk, n.f.requestPool(ctx), want, fn)
}

// SendsDeltas implements replicate.DeltaSource. Links within a region are too fast for deltas.
func (n *sourceNode) SendsDeltas() bool { return n.region != n.f.Region }

// FetchDeltas implements replicate.DeltaSource.
func (n *sourceNode) FetchDeltas(ctx context.Context, base string, want []chunk.ID, spans []int64,
	fn func([]replicate.Arrived) error) ([]chunk.ID, error) {
	return n.f.Peers.Deltas(ctx, n.id, n.disk, peer.Base{Disk: gallery.DiskID(base), Spans: spans}, n.f.Scratch, want, fn)
}

// sourceRepository is another repository of this node.
type sourceRepository struct {
	f       *Finder
	row     *gallery.Repository
	name    string
	replica *gallery.Replica
}

// Name implements replicate.Source.
func (r *sourceRepository) Name() string { return r.name }

// Key implements replicate.Keyed: a node may have several.
func (r *sourceRepository) Key() string { return fmt.Sprint(r.row.Key.Store, "/", r.row.Key.Slot) }

// Fetch implements replicate.Source.
func (r *sourceRepository) Fetch(ctx context.Context, want []chunk.ID, fn func(frames []replicate.Arrived) error) ([]chunk.ID, error) {
	view, err := r.f.Repos.Open(ctx, r.row)
	if err != nil {
		return nil, err
	}
	defer view.Release()
	missing, err := replicate.OneByOne(serve.Local{View: view.View, Options: r.f.Serve}).Fetch(ctx, want, fn)
	r.f.Damage.Add(r.replica, view, missing)
	return missing, err
}

func (f *Finder) local(v *state.View, r *gallery.Replica) replicate.Source {
	return &sourceRepository{f: f, replica: r, row: v.Repository(r.Repository()), name: string(f.Region) + " slot"}
}
