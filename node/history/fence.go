package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"loggia/cluster/consensus"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/printable"
)

// lapseFile is beside the fence in the Raft directory, and means nothing without it.
const lapseFile = "fenced.json"

const joinAdvice = "To use this machine again, move its data directory away, keep its encryption.key, and join it as a new node " +
	"with `loggia members join-token` and `loggia init --join`."

// Lapse records that a node was fenced because its history has lost committed entries.
type Lapse struct {
	Generation uint64 `json:"generation"`
	// Shared is an index up to which the node has the same entries as the newer history.
	Shared  uint64                    `json:"shared"`
	Members map[gallery.NodeID]string `json:"members,omitempty"` // the addresses of the other nodes
}

// ReadLapse returns the Lapse of the node with a Raft directory, or nil if it is not fenced for that reason.
func ReadLapse(dir string) *Lapse {
	var l Lapse
	text, err := os.ReadFile(filepath.Join(dir, lapseFile))
	if err != nil || !consensus.Fenced(dir) || json.Unmarshal(text, &l) != nil {
		return nil
	}
	return &l
}

// LiftIfRecovered lifts the fence of an outdated node if a member has been recovered since, and will replace the node's
// state. The node calls it before it opens its Raft log.
func (g *Guard) LiftIfRecovered(ctx context.Context) error {
	if l := ReadLapse(g.o.Dir); l != nil {
		e := g.findRecovered(ctx, l)
		if e == nil {
			return nil
		}
		g.mu.Lock()
		g.evidence[e.source] = e // so that the old proof does not stop the node again
		g.mu.Unlock()
		g.o.Log.Info("another node has been recovered; this node follows it")
		if err := consensus.LiftFence(g.o.Dir); err != nil {
			return err
		}
	}
	if err := os.Remove(filepath.Join(g.o.Dir, lapseFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// findRecovered returns the evidence of a member with a later generation, or nil.
func (g *Guard) findRecovered(ctx context.Context, l *Lapse) *evidence {
	ctx, cancel := context.WithTimeout(ctx, 2*g.o.Timeout)
	defer cancel()
	results := make(chan *evidence, len(l.Members))
	for id, address := range l.Members {
		go func() {
			var found *evidence
			r, err := g.o.ask(ctx, address, request{Generation: l.Generation})
			if err == nil && r.State.Node == id && r.State.Generation > l.Generation {
				found = peerEvidence(address, r.State)
				found.successor = &successor{State: r.State} // without a time, so this node gives way
			}
			results <- found
		}()
	}
	for range l.Members {
		if e := <-results; e != nil {
			return e
		}
	}
	return nil
}

func (g *Guard) stopCopy(original string) {
	reason := fmt.Errorf("node %s is already running at %s, so this data directory is a copy. %s Nothing was deleted",
		g.o.Self, original, joinAdvice)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopLocked(reason, nil, nil)
}

func (g *Guard) stopRemovedLocked(informant string) {
	reason := fmt.Errorf("this node was removed from the cluster, as the node at %s confirms. %s Nothing was deleted",
		informant, joinAdvice)
	g.stopLocked(reason, nil, nil)
}

func (g *Guard) stopOutdatedLocked(e *evidence, shared uint64) {
	advice := fmt.Sprintf("run `loggia operator recover --data %s --hold-downloads` on one stopped node, and then "+
		"`loggia operator takeover`", filepath.Dir(g.o.Dir))
	for _, other := range g.evidence {
		if other.kind == fromPeer && (other.verdict == behind || other.verdict == outdated) && other.Index >= e.Index {
			advice = fmt.Sprintf("continue from %s, which has the changes: run `loggia members remove %s` there if it has a leader, "+
				"and otherwise stop it and run `loggia operator recover --lost %[2]s` on its data directory", other.reporter, g.o.Self)
		}
	}
	reason := fmt.Errorf("this node's state is outdated: %s has changes up to %s (Raft index %d) that its history lacks. A data "+
		"directory was rolled back or copied, for example from a VM snapshot. Put the newest one back, or %s",
		e.reporter, printable.Time(e.Time), e.Index, advice)
	// A process that was resumed from saved memory cannot tell at which entry that happened.
	g.stopLocked(reason, &Lapse{Shared: min(shared, g.resumed)}, e)
}

// stopLocked puts the node on hold at once, and fences it after it has passed the proof on. lapse and proof may be nil.
func (g *Guard) stopLocked(reason error, lapse *Lapse, proof *evidence) {
	if g.stopped != nil {
		return
	}
	g.stopped = reason
	g.spawnLocked(func() {
		g.relay(proof)
		g.raft.Fence(errors.Join(reason, g.save(lapse)))
	})
}

func (g *Guard) save(l *Lapse) error {
	if l == nil {
		return nil
	}
	l.Generation = g.generation()
	l.Members = map[gallery.NodeID]string{}
	for _, n := range g.o.State.View().Nodes("") {
		if n.ID != g.o.Self {
			l.Members[n.ID] = n.Address
		}
	}
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return atomicfile.WriteStrict(filepath.Join(g.o.Dir, lapseFile), text)
}
