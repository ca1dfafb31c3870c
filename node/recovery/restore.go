package recovery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/cluster/consensus"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/node/activity"
	"loggia/node/member"
)

// Restored describes a restored cluster.
type Restored struct {
	Cluster    gallery.ClusterID `json:"cluster"`
	Generation uint64            `json:"generation"` // the cluster's new generation
	Node       gallery.NodeID    `json:"node"`       // the new node
	Written    time.Time         `json:"written"`    // time of the backup's last command
	Removed    []gallery.NodeID  `json:"removed"`    // the former nodes
	TokenFile  string            `json:"tokenFile"`  // holds a new operator token

	NewSecrets *SecretsReport `json:"newSecrets,omitempty"` // nil if the cluster keeps its secrets
}

// RestoreOptions change a restore.
type RestoreOptions struct {
	HoldDownloads bool
	NewSecrets    bool
	// Force makes the nodes take over their stores without asking the members in the backup.
	Force bool
	// Announce, if set, is called before the secrets are replaced.
	Announce func(*SecretsReport)
	// RefuseRaise, if set, is the error for a backup below command.FloorVersion. Otherwise its version is raised to that.
	RefuseRaise error
}

// Restore creates the only node of a cluster that continues from a backup. The data directory must be empty or missing.
// Besides the errors of ReadBackup, it returns gallery.ErrConflict if the directory is not empty, and
// gallery.ErrInvalid if the cluster lacks the node's region.
func Restore(l member.Local, from io.Reader, o RestoreOptions) (out Restored, err error) {
	if err := empty(string(l.Dir)); err != nil {
		return out, err
	}
	defer func() {
		if _, missing := os.Stat(string(l.Dir)); err != nil && missing == nil {
			err = errors.Join(err, sweep(string(l.Dir)))
		}
	}()

	archive := activity.ArchiveIn(string(l.Dir))
	m := machine.NewWithArchive(archive)
	secrets, err := readBackup(from, m, archive.Import)
	if err != nil {
		return out, err
	}

	v := m.View()
	c := v.Cluster()
	if c.Version < command.FloorVersion && o.RefuseRaise != nil {
		return out, o.RefuseRaise
	}
	if v.Region(l.Node.Region) == nil {
		return out, &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Field:   "region",
			Message: fmt.Sprintf("the cluster has no region %q", l.Node.Region),
		}
	}

	if err := l.Dir.Make(); err != nil {
		return out, err
	}
	id := member.Identity{
		Node:    gallery.NodeID(member.NewID()),
		Cluster: c.ID,
		Region:  l.Node.Region,
		Secret:  secrets.Secret,
		Gossip:  secrets.Gossip,
		Began:   true,
	}

	out = Restored{Cluster: c.ID, Node: id.Node, Written: v.Meta().Time}
	for _, n := range v.Nodes("") {
		out.Removed = append(out.Removed, n.ID)
		if !o.Force {
			id.Former = append(id.Former, n.Address)
		}
	}

	var last []command.Command
	if o.NewSecrets {
		out.NewSecrets = reportSecrets(v)
		if o.Announce != nil {
			o.Announce(out.NewSecrets)
		}
		id, last, err = replaceSecrets(id, c)
	} else {
		last, err = ownSigningKey(v, id.Secret)
	}
	if err != nil {
		return out, err
	}
	if o.HoldDownloads {
		last = append([]command.Command{&command.DownloadHold{Held: true}}, last...)
	}
	token := newAdminToken(id)
	if out.Generation, err = replaceMembers(l, id, m, out.Removed, append(last, token.put)); err != nil {
		return out, err
	}
	if err := l.Dir.IssueKeys(id, m.View().Cluster(), l.Hosts); err != nil {
		return out, err
	}
	if out.TokenFile, err = l.Dir.TokenFile(), token.save(l.Dir); err != nil {
		return out, err
	}

	id.Generation = out.Generation
	return out, l.Dir.Save(id) // last, because the identity marks the directory as complete
}

// empty returns gallery.ErrConflict if a directory has content, which may be all that is left of a node.
func empty(dir string) error {
	all, err := os.ReadDir(dir)
	all = slices.DeleteFunc(all, func(e fs.DirEntry) bool { return e.Name() == member.BootstrapFile }) // from loggia init
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = owned(dir)
	}
	for _, f := range all {
		// A start without a join token leaves empty directories, and a mount point has lost+found.
		inside, unreadable := os.ReadDir(filepath.Join(dir, f.Name()))
		if f.Name() != "lost+found" && (unreadable != nil || len(inside) > 0) {
			return &gallery.Error{
				Kind:     gallery.ErrConflict,
				Resource: dir,
				Message:  f.Name() + " already exists; use an empty data directory",
			}
		}
	}
	return err
}

// sweep removes what a failed restore has written to an empty directory.
func sweep(dir string) error {
	all, err := os.ReadDir(dir)
	for _, f := range all {
		if f.Name() != "lost+found" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, f.Name())))
		}
	}
	return err
}

// replaceMembers writes a Raft log in which the new node replaces all others, and returns the cluster's generation.
func replaceMembers(l member.Local, id member.Identity, m *machine.Machine, others []gallery.NodeID,
	last []command.Command) (uint64, error) {
	options := consensus.Options{NodeID: string(id.Node), Dir: l.Dir.Raft(), Machine: replica{m}, Logger: l.Log}
	log, err := consensus.RecoverFromState(options)
	if err != nil {
		return 0, err
	}
	s := &Survivor{id: id, log: log, m: m}
	generation := s.generation()
	steps := s.renewed()
	for _, n := range others {
		steps = append(steps, &command.NodeRemove{ID: n})
	}
	self := l.Node
	self.ID = id.Node
	self.Seat = gallery.SeatVoter
	steps = append(steps, &command.NodeJoin{Node: self}) // the first one needs no join token
	return generation, errors.Join(s.restartLog(append(steps, last...), l.Node.Address), s.Close())
}

// adminToken is a new operator token. The state has only hashes, so a recovered cluster may otherwise have no way in.
type adminToken struct {
	text string
	put  *command.AccessTokenPut
}

// newAdminToken returns a token for the data directory of a node.
func newAdminToken(node member.Identity) adminToken {
	id := uuid.NewString()
	text, hash := authn.NewToken(id)
	row := gallery.AccessToken{ID: gallery.TokenID(id), Hash: hash, Name: "admin-recovery", Principal: "admin",
		Node: node.Node, Region: node.Region}
	return adminToken{text, &command.AccessTokenPut{Token: row}}
}

func (t adminToken) save(dir member.Dir) error {
	return atomicfile.Write(dir.TokenFile(), []byte(t.text+"\n"), 0o600)
}
