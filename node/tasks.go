package node

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/peer"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/backoff"
	"loggia/node/status"
)

func newUUID() string { return uuid.NewString() }

// firstToken makes the operator's access token: its text is left in a file of the founder, mode
// 0600, before the log takes its hash, so that no crash leaves a cluster without a way in.
func (n *Node) firstToken(propose func(command.Command) error) error {
	id := newUUID()
	text, hash := authn.NewToken(id)
	if err := atomicfile.Write(n.dir.TokenFile(), []byte(text+"\n"), 0o600); err != nil {
		return err
	}
	err := propose(&command.AccessTokenPut{Token: gallery.AccessToken{ID: gallery.TokenID(id), Hash: hash, Name: "admin", Principal: "admin"}})
	if err == nil {
		n.log.Info("cluster bootstrapped", "cluster", n.id.Cluster, "token", n.dir.TokenFile())
	}
	return err
}

// mingleEvery is how often a node that hears of fewer members than there are joins gossip anew.
const mingleEvery = 10 * time.Second

// mingleWith bounds the nodes contacted at a time. Each sends its list of all members.
const mingleWith = 8

// mingle keeps this node in gossip: the log says where the others are.
func (n *Node) mingle(ctx context.Context) error {
	for {
		var addrs []string
		v, watch := n.m.Watched()
		for _, row := range v.Nodes("") {
			if row.ID != n.id.Node && row.GossipAddress != "" && n.gossip.State(string(row.ID)) != "alive" {
				addrs = append(addrs, row.GossipAddress)
			}
		}
		rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
		if addrs = addrs[:min(len(addrs), mingleWith)]; len(addrs) > 0 {
			bounded, cancel := context.WithTimeout(ctx, mingleEvery)
			if err := n.gossip.Join(bounded, addrs); err != nil && ctx.Err() == nil {
				n.log.Debug("failed to join gossip", "error", err)
			}
			cancel()
		}
		bounded, cancel := context.WithTimeout(ctx, mingleEvery)
		_ = watch.Wait(bounded) // a change or the time: both mean to look again
		cancel()
		select {
		case <-ctx.Done():
			return nil
		default:
		}
	}
}

// warmEvery is how often every voter is called: a new leader is then asked over a connection that
// stands, which saves two round trips when it counts.
const warmEvery = 5 * time.Second

// keepWarm keeps connections to all voters.
func (n *Node) keepWarm(ctx context.Context) error {
	t := time.NewTicker(warmEvery)
	defer t.Stop()
	for {
		servers, err := n.raft.servers()
		if err != nil {
			n.log.Debug("raft configuration", "error", err)
		}
		var calls sync.WaitGroup
		for _, s := range servers {
			if id := gallery.NodeID(s.ID); s.Voter && id != n.id.Node {
				calls.Go(func() {
					bounded, cancel := context.WithTimeout(ctx, 5*time.Second)
					defer cancel()
					if _, err := n.peers.Term(bounded, id); err != nil {
						n.log.Debug("voter is not responding", "peer", id, "error", err)
					}
				})
			}
		}
		calls.Go(func() {
			if err := n.raft.raft.Warm(ctx); err != nil {
				n.log.Debug("no spare connection to a voter", "error", err)
			}
		})
		calls.Wait()
		changed := n.raft.raft.Changed()
		select {
		case <-t.C:
			continue
		case <-changed:
		case <-ctx.Done():
			return nil
		}
		// Right after a change the connections that stand are needed for work.
		if backoff.Sleep(ctx, 2*time.Second) != nil {
			return nil
		}
	}
}

// ownLive tells what this node's transfers do.
func ownLive(r *status.Registry) []peer.Live {
	all, _ := r.All()
	out := make([]peer.Live, 0, len(all))
	for _, d := range all {
		l := peer.Live{Disk: gallery.DiskID(d.Disk), Slot: d.Slot, Source: d.Source, Total: d.Total, Have: d.Have, Sent: d.Sent, Rate: d.Rate, Started: d.Started.Unix(),
			Still: max(0, d.At.Sub(d.Moved).Seconds()), Retries: d.Retries, Wasted: d.Wasted, Deltas: d.Deltas, Saved: d.Saved}
		for _, s := range d.Sources {
			l.Sources = append(l.Sources, peer.LiveSource{Name: s.Name, Bytes: s.Bytes, Rate: s.Rate, InFlight: s.InFlight, Failed: s.Failed})
		}
		if eta, ok := d.ETA(); ok {
			l.ETA = eta.Seconds()
		}
		out = append(out, l)
	}
	return out
}
