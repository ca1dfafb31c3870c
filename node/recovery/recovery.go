// Package recovery restarts a cluster from one node after it has lost its quorum, or from a backup after it has lost
// all nodes.
package recovery

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"loggia/api/authn"
	"loggia/cluster/consensus"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/hostfs"
	"loggia/node/activity"
	"loggia/node/history"
	"loggia/node/member"
)

// Survivor is a stopped node with its Raft log. It is not safe for concurrent use.
type Survivor struct {
	dir member.Dir
	id  member.Identity
	log *consensus.Recovery
	m   *machine.Machine

	lapse *history.Lapse // nil unless the node has stopped because its history is outdated

	// previous is the recovery with which the node's generation began, and held is whether the node holds its requests
	// because the original quorum was running then.
	previous history.Recovery
	held     bool
}

// Open reads the node in dir. The process must run as the directory's owner, so that the node can read what the
// recovery writes. It returns member.ErrNone or consensus.ErrState if there is no node or no usable log.
func Open(dir member.Dir, log *slog.Logger) (*Survivor, error) {
	if owned(string(dir)) == nil {
		if err := dir.FinishReplacement(); err != nil {
			return nil, err
		}
	}
	id, err := dir.Load()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	if err := owned(string(dir)); err != nil {
		return nil, err
	}
	m := machine.NewWithArchive(activity.ArchiveIn(string(dir)))
	r, err := consensus.Recover(consensus.Options{NodeID: string(id.Node), Dir: dir.Raft(), Machine: replica{m}, Logger: log})
	if err != nil {
		return nil, err
	}
	s := &Survivor{dir: dir, id: id, log: r, m: m, lapse: history.ReadLapse(dir.Raft())}
	if c := m.View().Cluster(); c != nil {
		s.previous, s.held = s.client().LastRecovery(dir.Raft(), c.Generation)
	}
	return s, nil
}

func (s *Survivor) client() history.Client {
	return history.Client{Self: s.id.Node, Secret: s.id.Secret}
}

func owned(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if owner, me := hostfs.Owner(info), os.Geteuid(); owner != me {
		return &gallery.Error{
			Kind:     gallery.ErrForbidden,
			Resource: dir,
			Message:  fmt.Sprintf("it is owned by user %d, but you are user %d: run this command as the owner", owner, me),
		}
	}
	return nil
}

// Close closes the node's files.
func (s *Survivor) Close() error { return s.log.Close() }

// Plan returns what Recover would do. lost names the permanently lost nodes by id or by region. Errors are
// gallery.ErrInvalid and gallery.ErrNotAllowed.
func (s *Survivor) Plan(lost []string) (p Plan, err error) {
	lostEntries, _ := s.log.Lost()
	if v := s.m.View(); lostEntries > 0 && v.Node(s.id.Node) != nil {
		if lost, err = withoutLateVoters(v, s.servers(), lost); err != nil {
			return p, err
		}
	}
	p, err = plan(s.m.View(), s.id.Node, s.servers(), lost, s.lapse != nil || s.held)
	return s.withLogEnd(p), err
}

// withLogEnd adds to a plan where the node's log ends, what it has lost or may lack, and whether its version must rise.
func (s *Survivor) withLogEnd(p Plan) Plan {
	lostEntries, commands := s.log.Lost()
	end := s.log.End()
	p.Index = end.Index
	p.Term = end.Term
	p.Generation = s.generation()
	p.LostEntries = lostEntries
	knownBehind := lostEntries > 0 || s.lapse != nil || s.held
	alreadyHeld := s.m.View().CheckDownloads() != nil
	p.HoldDownloads = knownBehind || alreadyHeld || othersFormQuorum(s.id.Node, s.servers())
	if c := s.m.View().Cluster(); c != nil && c.Version < command.FloorVersion {
		p.RaisesVersionFrom = c.Version
	}
	for _, index := range slices.Sorted(maps.Keys(commands)) {
		entry, _ := command.Decode(commands[index]) // an entry that cannot be decoded is counted, but not listed
		if c, ok := entry.Body.(command.UserCommand); ok {
			action := c.Action(s.m.View())
			p.LostWrites = append(p.LostWrites, LostWrite{index, entry.Time, entry.Principal, action.Name(), action.ID})
		}
	}
	return p
}

// servers returns the Raft configuration. If that was lost to damage, servers rebuilds it from the Raft role that the
// cluster state requests for each node.
func (s *Survivor) servers() []consensus.Server {
	servers := s.log.Servers()
	if len(servers) == 0 {
		for _, n := range s.m.View().Nodes("") {
			servers = append(servers, consensus.Server{ID: string(n.ID), Address: n.Address, Voter: n.Seat.Votes()})
		}
	}
	return servers
}

// generation returns the cluster's next generation. Stores record it, so it must differ each time that the same state
// is recovered.
func (s *Survivor) generation() uint64 { return s.log.Next().Index }

// Recover carries out a plan atomically. Call it once, and start the node afterwards.
func (s *Survivor) Recover(p Plan) error {
	if p.NewSecrets != nil {
		return s.recoverWithNewSecrets(p)
	}
	self := *s.m.View().Node(s.id.Node)
	steps := s.renewed()
	steps = append(steps, p.commands(self)...)
	if !s.hasAdminToken() {
		token := newAdminToken(s.id)
		if err := token.save(s.dir); err != nil { // first, so that a crash cannot leave a recovered node without it
			return err
		}
		steps = append(steps, token.put)
	}
	if err := s.client().SaveRecovery(s.dir.Raft(), s.describe(p)); err != nil { // counts only with the new generation
		return err
	}
	return s.restartLog(steps, self.Address)
}

// describe returns what the nodes need to know of a recovery if the cluster that it replaces turns out to be running.
func (s *Survivor) describe(p Plan) history.Recovery {
	r := history.Recovery{Generation: s.generation(), Node: s.id.Node, Time: time.Now().UTC()}
	for _, m := range p.Members {
		if m.Fate == Removed && m.Voter {
			r.Former = append(r.Former, m.Address)
		}
		if m.Fate == Leads {
			r.NonVoter = !m.Voter
		}
	}
	if len(r.Former) == 0 {
		r.Former = s.previous.Former
	}
	// A repeated command gives the node no vote in the original cluster. Only an operator who has seen the hold ends it.
	if voters(s.servers()) == 1 && !s.held {
		r.NonVoter = r.NonVoter || s.previous.NonVoter
	}
	return r
}

// hasAdminToken reports whether the token file holds an operator token that the state knows and that does not expire.
func (s *Survivor) hasAdminToken() bool {
	text, _ := os.ReadFile(s.dir.TokenFile()) // an unreadable file holds none
	id, hash, err := authn.ParseToken(strings.TrimSpace(string(text)))
	if err != nil {
		return false
	}
	row := s.m.View().AccessToken(gallery.TokenID(id))
	return row != nil && row.Hash == hash && row.Owner == "" && row.Expires.IsZero()
}

// renewed returns the commands that record a recovery. They first raise the cluster version to the floor, whose rules and
// commands a recovery needs. Any further increase is left to the leader, which honors cluster.hold_version.
func (s *Survivor) renewed() (steps []command.Command) {
	v := s.m.View()
	if v.Cluster().Version < command.FloorVersion {
		steps = append(steps, &command.ClusterSetVersion{Version: command.FloorVersion})
	}
	renewal := &command.ClusterSetGeneration{Generation: s.generation(), From: v.Index()}
	if s.lapse != nil {
		renewal.From = min(renewal.From, max(s.lapse.Shared, 1))
	}
	return append(steps, renewal)
}

// restartLog applies commands to the state, and makes the result the start of the node's Raft log.
func (s *Survivor) restartLog(steps []command.Command, address string) error {
	for _, c := range steps {
		if err := s.apply(c); err != nil {
			return fmt.Errorf("%s: %w", c.Kind(), err)
		}
	}
	return s.log.Commit(address)
}

// apply applies a command with the timestamp of the last entry. The state's time does not advance, so nothing expires.
func (s *Survivor) apply(c command.Command) error {
	data, err := command.Encode(command.Header{Principal: "recovery", Time: s.m.View().Meta().Time}, c)
	if err != nil {
		return err
	}
	v, err := s.log.Apply(data)
	if err != nil {
		return err
	}
	res, ok := v.(command.Result)
	if !ok {
		return errors.New("the state machine returned no result")
	}
	return res.Failure()
}

// replica adapts machine.Machine to package consensus.
type replica struct{ *machine.Machine }

func (r replica) Snapshot() (consensus.Snapshot, error) { return r.Machine.Snapshot(), nil }

func (r replica) Restore(from io.Reader) error { return r.Machine.Restore(from) }

// SnapshotIndex lets package consensus check a snapshot's metadata against its content.
func (replica) SnapshotIndex(r io.Reader) (uint64, error) {
	summary, err := state.Inspect(r)
	return summary.Index, err
}
