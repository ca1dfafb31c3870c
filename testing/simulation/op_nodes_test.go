//go:build full

package simulation

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() {
	register(operation{"replace a node", 1, (*sim).replaceNode}, operation{"damage a Raft log", 1, with((*sim).damageLog)})
}

// replaceNode follows the runbook. The operator saves the key file only if the cluster refuses to remove the node.
func (s *sim) replaceNode() {
	if len(s.nodes) == 1 {
		return
	}
	s.audit()
	m := pick(s, s.nodes[1:])
	forced := s.removeNode(m, s.nodes[0])
	s.kill(m)
	s.require(os.RemoveAll(m.conf.Data))
	keyLost := !forced && !slices.ContainsFunc(s.nodes, func(o *machine) bool { return o != m && o.region == m.region })
	if keyLost {
		s.require(os.WriteFile(m.conf.Encryption.KeyFile, s.newKey(), 0o600))
	}
	s.join(m)
	s.awaitNodes()
	for _, t := range s.tenants {
		if keyLost { // the region gets the data keys from another one
			s.rotateSet(t)
		}
	}
	s.audit()
}

// removeNode removes a member, and reports whether that needed force.
func (s *sim) removeNode(m, through *machine) (forced bool) {
	id := string(m.ID())
	former := *s.operator
	replaced := s.replaceNodeToken(id, through)
	err := s.try(s.operator, through, func(ctx context.Context, c *session) error { return c.RemoveMember(ctx, id) })
	s.note("    remove %s: %v", m.name, outcome(err))
	if err != nil {
		s.must(s.operator, "remove it by force", func(ctx context.Context, c *session) error { return c.ForceRemoveMember(ctx, id) })
	}
	s.eventually(agreed, s.operator, through, "wait until "+m.name+" has left", func(ctx context.Context, c *session) error {
		peers, err := c.RaftPeers(ctx)
		if slices.ContainsFunc(peers.Value, func(p v1.RaftPeer) bool { return p.ID == id }) {
			return errors.New("it is still a Raft peer")
		}
		return err
	})
	if replaced {
		s.eventually(private, &former, through, "see that the token of "+m.name+" has ended", func(ctx context.Context, c *session) error {
			if _, err := c.Tokens(ctx); !is(err, gallery.ErrUnauthenticated) {
				return fmt.Errorf("it gets %v", err)
			}
			return nil
		})
	}
	return err != nil
}

// replaceNodeToken gives the operator a new token if it uses one that ends with a node, and reports whether it did.
func (s *sim) replaceNodeToken(node string, through *machine) (replaced bool) {
	s.eventually(documented, s.operator, through, "replace the node's token", func(ctx context.Context, c *session) error {
		tokens, err := c.NodeTokens(ctx, node, "")
		if !slices.ContainsFunc(tokens, func(t v1.NodeToken) bool { return t.Obstacle != "" }) {
			return err
		}
		successor, err := c.CreateToken(ctx, v1.TokenRequest{Name: "successor"})
		if err == nil {
			s.operator.token, s.token = successor.Secret, successor.Secret
			replaced = true
		}
		return err
	})
	return replaced
}

// join starts a node with an empty data directory as a new member. The first node of each region votes.
func (s *sim) join(m *machine) { s.joinThrough(m, s.nodes[0]) }

func (s *sim) joinThrough(m, first *machine) {
	seat := "standby"
	if m.name == m.region+"1" {
		seat = "voter"
	}
	s.eventually(documented, s.operator, first, "create a join token", func(ctx context.Context, c *session) error {
		join, err := c.JoinToken(ctx, v1.JoinTokenRequest{Region: m.region, Seat: seat, TTL: "1h"})
		m.conf.Cluster.Join, m.conf.Cluster.Token = []string{first.conf.Advertise}, join.Token
		return err
	})
	s.start(m)
}

// damageLog flips a bit in the newest bbolt meta page of a node's log, right after a write. The node must keep the
// write or refuse to start.
func (s *sim) damageLog(g galleryState) {
	s.awaitCalm()
	m := s.nodeIn()
	l := lock{g.owner, g.id(), "CanNotDelete"}
	s.putLock(l)
	s.note("FAULT: a bit flips in the log of %s", m.name)
	s.kill(m)
	intact, file := m.conf.Data+".newest", filepath.Join(m.conf.Data, "raft", "log.db")
	s.require(os.CopyFS(intact, os.DirFS(m.conf.Data)))
	db, err := os.ReadFile(file)
	s.require(err)
	const rootOffset, transactionOffset = 32, 64
	page := 0
	if size := os.Getpagesize(); binary.NativeEndian.Uint64(db[size+transactionOffset:]) > binary.NativeEndian.Uint64(db[transactionOffset:]) {
		page = size
	}
	db[page+rootOffset] ^= 1
	s.require(os.WriteFile(file, db, 0o600))
	s.startOrPutBack(m, intact)
	l.check(s)
	s.unlock(l)
}
