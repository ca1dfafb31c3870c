package node

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"loggia/api/peer"
	v1 "loggia/api/v1"
	"loggia/cluster/consensus"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/data/bandwidth"
	"loggia/node/data/download"
	"loggia/node/data/keyring"
	"loggia/node/data/stores"
	"loggia/node/links"
	"loggia/node/raftclient"
	"loggia/node/status"
	"loggia/transfer/chunk"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// peerService serves the requests of other nodes.
type peerService struct {
	n       *Node
	reader  *download.Reader
	seeds   *download.Seeds
	live    *status.Registry
	limiter *bandwidth.Limiter
	keys    *keyring.Keyring

	forwarded http.Handler
}

// Member implements peer.Service. A follower also accepts a node that is not in its state yet: the follower may be
// behind, and the caller has a certificate of the cluster. A removed node is refused.
func (p *peerService) Member(id gallery.NodeID) bool {
	v := p.n.machine.View()
	return v.Cluster() == nil || v.Node(id) != nil || !p.n.raft.IsLeader() && !p.n.expelled(string(id))
}

// expelled reports whether a node was removed from both the cluster and the Raft configuration. While it is still in
// the configuration it must be served, because it may be the leader or be needed for a quorum.
func (n *Node) expelled(id string) bool {
	c := n.machine.View().Cluster()
	if c == nil || !slices.Contains(c.Removed, gallery.NodeID(id)) {
		return false
	}
	n.starting.RLock()
	log := n.raft
	n.starting.RUnlock()
	if log == nil {
		return true
	}
	all, err := log.servers()
	return err == nil && !slices.ContainsFunc(all, func(s consensus.Server) bool { return s.ID == id })
}

func (p *peerService) Propose(ctx context.Context, from gallery.NodeID, data []byte) ([]byte, error) {
	defer p.expedite(ctx)
	return p.n.proposer.Accept(ctx, from, data)
}

// expedite sends the caller its pending Raft entries, because it will wait for them when it has the response.
func (p *peerService) expedite(ctx context.Context) { p.n.raft.raft.Expedite(string(peer.Caller(ctx))) }

func (p *peerService) Pong() peer.Pong {
	_, hasLeader := p.n.raft.Leader()
	return peer.Pong{Term: p.n.raft.raft.CurrentTerm(), Cursor: p.n.links.Cursor(), NoLeader: !hasLeader}
}

func (p *peerService) OwnLinks() []peer.Link { return links.Encode(p.n.links.From(p.n.id.Node)) }

func (p *peerService) ExchangeLinks(from gallery.NodeID, in peer.LinkExchange) peer.LinkExchange {
	return p.n.roster.Exchange(from, in)
}

func (p *peerService) Versions() peer.Versions {
	return peer.Versions{Newest: p.n.versionLimit(), Floor: command.FloorVersion}
}

func (p *peerService) ReadIndex(ctx context.Context) (uint64, error) {
	defer p.expedite(ctx)
	return p.n.raft.ReadIndex(ctx)
}

func (p *peerService) HashAt(i uint64) (peer.StateHash, bool) {
	hash, ok := p.n.machine.HashAt(i)
	return peer.StateHash{Hash: hash, Copy: p.n.raft.raft.IsCopy()}, ok
}

func (p *peerService) Reads(disks []gallery.DiskID) []peer.ReplicaReads { return p.reader.Reads(disks) }

func (p *peerService) Live() []peer.Live { return p.live.Live() }

func (p *peerService) ReceiveProblems(from gallery.NodeID, all []v1.Problem) {
	p.n.monitor.Receive(from, all)
}

// regionOf returns a caller's region, or "" if the caller is not in this node's state yet.
func (p *peerService) regionOf(id gallery.NodeID) gallery.RegionName {
	if n := p.n.machine.View().Node(id); n != nil {
		return n.Region
	}
	return ""
}

func (p *peerService) Frames(ctx context.Context, to gallery.NodeID, disk gallery.DiskID, want []chunk.ID,
	links bool, w *wire.Writer) error {
	return p.reader.DiskFrames(ctx, p.regionOf(to), disk, want, links, w)
}

// RepairFrames implements peer.Service.
func (p *peerService) RepairFrames(ctx context.Context, to gallery.NodeID, disk gallery.DiskID, want []chunk.ID, w *wire.Writer) error {
	return p.reader.RepairFrames(ctx, p.regionOf(to), disk, want, w)
}

// Deltas implements peer.Service.
func (p *peerService) Deltas(
	ctx context.Context, to gallery.NodeID, disk gallery.DiskID, base peer.Base, want []chunk.ID, w *wire.Writer,
) error {
	return p.reader.DiskDeltas(ctx, p.regionOf(to), disk, base, want, w)
}

func (p *peerService) Have(ctx context.Context, disk gallery.DiskID, m replicate.Mark) replicate.Have {
	return p.seeds.Have(ctx, disk, m)
}

func (p *peerService) Outgoing(ctx context.Context, to gallery.NodeID, r peer.FrameParams, w io.Writer) (peer.Way, error) {
	return p.limiter.Outgoing(ctx, to, r, w)
}

func (p *peerService) Shares(from gallery.NodeID, s peer.Shares) peer.Shares {
	return p.limiter.Heard(from, s)
}

func (p *peerService) Forwarded() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer p.expedite(r.Context())
		p.forwarded.ServeHTTP(w, r)
	})
}

func (p *peerService) InstalledKeys() peer.InstalledKeys {
	keys := p.n.credentials.Installed()
	keys.WrapsInDataDirectory = p.keys.WrapsInDataDirectory()
	return keys
}

// exportDataKey decides on the current state, so that a node that was just removed gets no key.
func (r *regional) exportDataKey(request *http.Request, domain gallery.Domain) ([]byte, error) {
	caller, err := peerOf(request)
	if err == nil {
		_, _, err = r.n.reads.Barrier(request.Context(), raftclient.Strong)
	}
	if err != nil {
		return nil, err
	}
	return r.keys.Export(request.Context(), caller, domain)
}

// removalAdvice says what to do with this node after its removal. The leader lets a voter go only when the others form
// a quorum without it.
func (n *Node) removalAdvice() error {
	servers, err := n.raft.servers()
	if err != nil || slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.ID == string(n.id.Node) && s.Voter }) {
		return errors.New("this node was removed from the cluster, but the quorum may still need its vote; keep it running " +
			"until `loggia operator raft list-peers` on another node no longer lists it")
	}
	return errors.New("this node was removed from the cluster; stop it and delete its data directory")
}

// servingSettings implements peer.ServingSource.
type servingSettings struct {
	n      *Node
	stores *stores.Manager
}

func (s servingSettings) Serving() peer.Serving {
	out := peer.Serving{CacheBytes: max(s.n.limits.ReadCache, s.n.diskCache.UsableSize())}
	for _, store := range s.n.machine.View().Stores(s.n.id.Region) {
		if s.stores.MayPresign(store.ID, true) {
			out.Direct = append(out.Direct, store.ID)
		}
	}
	return out
}
