package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/atomicfile"
)

// recoveryFile is in the Raft directory.
const recoveryFile = "recovery"

// Recovery describes how a generation began. The recovered node records it, and the other members copy it from their
// exchanges. It is not in the cluster state, so that it works at every cluster version.
type Recovery struct {
	Generation uint64 `json:"generation"`
	// Node was recovered. It is empty after a restore, and after a recovery by release 0.9.0 or an earlier one.
	Node     gallery.NodeID `json:"node,omitempty"`
	NonVoter bool           `json:"nonVoter,omitempty"`
	Time     time.Time      `json:"time,omitzero"`
	Former   []string       `json:"former,omitempty"` // addresses of the voters that it has removed
}

// recoveryRecord is the content of recoveryFile.
type recoveryRecord struct {
	Recovery
	// HeldBy is the running quorum because of which a recovered non-voter holds its requests. Only another recovery ends
	// that hold, because a quorum that is silent again may still be running.
	HeldBy *rival `json:"heldBy,omitempty"`
}

func (c Client) readRecovery(dir string) recoveryRecord {
	return readSigned[recoveryRecord](c.Secret, dir, recoveryFile)
}

// checkRecord fails if a sole voter cannot read its record, which may be all that holds it beside the original cluster.
// Other members copy the record again.
func (g *Guard) checkRecord() error {
	path := filepath.Join(g.o.Dir, recoveryFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || g.record.Load().Generation != 0 {
		return nil
	}
	if slices.ContainsFunc(g.voters(), func(id gallery.NodeID) bool { return id != g.o.Self }) {
		g.o.Log.Warn("the record of the cluster's last recovery is unreadable or corrupt", "path", path)
		return nil
	}
	return fmt.Errorf("%s is unreadable or corrupt, and may say that the cluster from which this one was recovered "+
		"still runs; make sure that it does not, then delete the file", path)
}

func (c Client) writeRecovery(dir string, r recoveryRecord) error {
	return atomicfile.WriteStrict(filepath.Join(dir, recoveryFile), []byte(sign(c.Secret, recoveryFile, r)+"\n"))
}

// LastRecovery returns the recovery with which a generation began, if the node with this Raft directory knows it. held
// means that the node holds its requests, because the original quorum was running.
func (c Client) LastRecovery(dir string, generation uint64) (r Recovery, held bool) {
	if record := c.readRecovery(dir); record.Generation == generation {
		return record.Recovery, record.HeldBy != nil
	}
	return Recovery{}, false
}

// SaveRecovery records a recovery in the Raft directory of a stopped node.
func (c Client) SaveRecovery(dir string, r Recovery) error {
	return c.writeRecovery(dir, recoveryRecord{Recovery: r})
}

// successor is what a recovered or restored cluster says about itself.
type successor struct {
	Recovery
	State   stamp              `json:"state"`
	Lineage []gallery.Ancestor `json:"lineage,omitempty"`
	Changes changes            `json:"changes"` // since the recovery
}

// assessment is what a recovery or restore means for the cluster that it was meant to replace. Only that cluster's nodes
// compute it, so the two sides cannot disagree.
type assessment struct {
	Ran       bool    `json:"ran,omitempty"`       // a quorum was running at the time
	Continues bool    `json:"continues,omitempty"` // the cluster does not give way
	Changes   changes `json:"changes"`             // that the successor lacks
}

// successorOf describes this node's cluster. It returns nil if that was never recovered or restored.
func (g *Guard) successorOf(v *state.View) *successor {
	c := v.Cluster()
	if c == nil || c.Recovered.IsZero() {
		return nil
	}
	s := &successor{State: stampOf(g.o.Self, v, stampedMarks), Lineage: c.Lineage, Changes: changesSince(v, c.Recovered)}
	s.Recovery = g.recordOf(c.Generation).Recovery
	if s.Time.IsZero() {
		s.Time = g.resumedAt(c)
	}
	return s
}

// resumedAt returns when the cluster began to run after its last recovery or restore, at the latest.
func (g *Guard) resumedAt(c *gallery.Cluster) time.Time {
	if i := slices.IndexFunc(c.Marks, func(m gallery.HistoryMark) bool { return m.Index >= c.Generation }); i >= 0 {
		return c.Marks[i].Began
	}
	return g.started
}

func (g *Guard) recordOf(generation uint64) recoveryRecord {
	if r := g.record.Load(); r.Generation == generation {
		return *r
	}
	return recoveryRecord{Recovery: Recovery{Generation: generation}}
}

// changeRecord updates the record in memory and on disk, unless change returns false.
func (g *Guard) changeRecord(change func(*recoveryRecord) bool) {
	g.recording.Lock()
	defer g.recording.Unlock()
	r := *g.record.Load()
	if !change(&r) {
		return
	}
	g.record.Store(&r)
	if err := g.o.writeRecovery(g.o.Dir, r); err != nil {
		g.o.Log.Warn("could not record the cluster's last recovery", "error", err)
	}
}

// copyRecovery records the recovery of a cluster that this node belongs to, or is about to follow.
func (g *Guard) copyRecovery(from Recovery) {
	g.changeRecord(func(r *recoveryRecord) bool {
		if from.Node == "" || from.Generation <= r.Generation {
			return false
		}
		*r = recoveryRecord{Recovery: from}
		return true
	})
}

// assessLocked applies the one rule for recoveries and restores. A cluster that had no quorum at the time gives way. One
// that was running does so only if the recovered node was one of its voters, and has all changes that principals have made.
//
// No cluster gives way to a successor that has merely dialed it, which invited says.
func (g *Guard) assessLocked(s *successor, invited bool) assessment {
	v := g.o.State.View()
	own := g.standpoint(s.State, false)
	for _, e := range g.evidence {
		if e.verdict == behind {
			own.uptime = own.uptime.union(e.uptime, own.now)
		}
	}
	a := assessment{Ran: own.quorumRanAt(s.Time), Changes: changes{Incomplete: true}}
	if since, known := s.includesUntil(own.stamp); known {
		a.Changes = changesSince(v, since)
	}
	// A node that has the id of the recovered one, and was running, is the original of a copy.
	wasVoter := !s.NonVoter && s.Node != g.o.Self && g.isVoter(s.Node)
	replaced := !a.Ran || wasVoter && a.Changes.none()
	a.Continues = invited || !replaced
	return a
}

// includesUntil returns a time of the original's state up to which the successor has all of its entries.
func (s *successor) includesUntil(original stamp) (t time.Time, known bool) {
	i := slices.IndexFunc(s.Lineage, func(a gallery.Ancestor) bool { return a.Generation == original.Generation })
	if i < 0 || len(s.State.Marks) == 0 {
		return t, false
	}
	recovered := s.State
	recovered.Index = s.Lineage[i].Index
	shared := recovered.Index
	if original.marksDiffer(recovered) {
		shared = min(shared, standpoint{stamp: original}.shared(recovered))
	}
	own, _ := original.markOf(shared + 1)
	theirs, known := recovered.markOf(shared + 1)
	if shared < recovered.Index && own.Time.After(theirs.Time) {
		return own.Time, known
	}
	return theirs.Time, known
}

// learnOfSuccessor acts on the response of a node with a later generation.
func (g *Guard) learnOfSuccessor(address string, r response, member bool) {
	e := peerEvidence(address, r.State)
	e.removed = r.Removed
	e.invited = g.wasInvited(address)
	e.successor = cmp.Or(r.Successor, &successor{State: r.State, Changes: changes{Incomplete: true}})
	e.successor.Time = cmp.Or(e.successor.Time, r.Resumed)
	if member { // a restore has replaced all nodes, so this is a recovery even if it has no record
		e.successor.Node = cmp.Or(e.successor.Node, r.State.Node)
	}
	if !e.removed && r.Successor != nil {
		g.copyRecovery(r.Successor.Recovery)
	}
	g.add(e)
	g.mu.Lock()
	defer g.mu.Unlock()
	if e.awaitsFence() {
		g.spawnLocked(func() { g.confirmRemoval(e) })
	}
}

// awaitsFence reports whether a recovery has given this node up, and nothing has shown so far that its cluster continues.
// After a restore the node only holds, because it cannot tell that from a drill.
func (e *evidence) awaitsFence() bool {
	return e.verdict == behind && e.removed && e.successor.Node != ""
}

// confirmRemoval fences a node that a recovery has given up, once it knows what the other voters know. A node that was
// merely partitioned from them keeps holding instead, because their quorum may have been running.
func (g *Guard) confirmRemoval(e *evidence) {
	if g.wait(g.ctx, g.checked) != nil {
		return
	}
	g.awaitContacts(g.ctx, g.sample(), recently())
	confirmed := g.reads.Confirm(g.ctx)

	g.mu.Lock()
	defer g.mu.Unlock()
	g.judgeLocked(e, confirmed)
	if !e.awaitsFence() || g.ctx.Err() != nil {
		return
	}
	lostItsQuorum := e.assessment.Ran && g.isVoter(g.o.Self) && !g.lagsLocked()
	if confirmed || lostItsQuorum || g.wasDownAsVoter(e) {
		g.stopRemovedLocked(e.name)
	}
}

func (g *Guard) wasDownAsVoter(e *evidence) bool {
	return !e.assessment.Ran && g.isVoter(g.o.Self) && !g.started.Before(e.successor.Time)
}

// lagsLocked reports whether a member that still responds has entries that this node has not applied.
func (g *Guard) lagsLocked() bool {
	return slices.ContainsFunc(g.openLocked(), func(e *evidence) bool {
		return e.kind == fromPeer && e.successor == nil && !g.silentLocked(e.name)
	})
}

// awaitContacts has an exchange with each address, unless one has begun since the given time. It waits for them
// up to Options.Timeout.
func (g *Guard) awaitContacts(ctx context.Context, addresses []string, since time.Time) {
	ctx, cancel := context.WithTimeout(ctx, g.o.Timeout)
	defer cancel()
	var contacts []*contact
	for _, address := range addresses {
		contacts = append(contacts, g.contact(address, since))
	}
	for _, c := range contacts {
		_ = g.wait(ctx, c.done) // a late response still counts
	}
}
