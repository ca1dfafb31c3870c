//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/node"
	"loggia/transfer/serve/servetest"
)

func init() {
	register(
		operation{"restore a backup", 1, with((*sim).restoreBackup)},
		operation{"roll a data directory back", 1, with((*sim).rollBack, version.copyable)},
		operation{"lose the first node's data directory", 1, (*sim).loseFirstNode},
		operation{"start 10 days ahead", 1, (*sim).jumpAhead},
	)
}

// restoreBackup loses all nodes and follows the runbook. The backup has a retention policy that was removed since, and
// must delete nothing before the operator has repeated such changes.
func (s *sim) restoreBackup(g galleryState) {
	s.audit()
	hasPolicy := s.setRetention(g, v1.RetentionPolicy{MaxVersions: 1})
	var backup []byte
	s.must(s.operator, "take a backup", func(ctx context.Context, c *session) error {
		body, err := c.Backup(ctx)
		if err != nil {
			return err
		}
		defer body.Close()
		backup, err = io.ReadAll(body)
		return err
	})
	if hasPolicy && s.endRetention(g) > 0 {
		return // the backup may or may not have these deletions
	}
	saved := maps.Clone(s.model)
	s.publish(g)

	s.note("FAULT: all nodes are lost")
	for _, m := range s.nodes {
		s.kill(m)
		s.require(os.RemoveAll(m.conf.Data))
	}
	s.model = saved
	first := s.nodes[0]
	_, err := node.Restore(first.conf, "simulated", bytes.NewReader(backup), slog.New(slog.DiscardHandler))
	s.require(err)
	s.start(first)
	s.ready(first)
	token, err := os.ReadFile(first.Dir().TokenFile())
	if err != nil {
		s.violate(documented, "the restore left no operator token: %v", err)
	}
	s.operator.token = strings.TrimSpace(string(token))
	s.disconnect()
	for _, m := range s.nodes[1:] {
		s.join(m)
	}
	s.awaitNodes()
	<-time.After(retentionPass)
	s.audit()
	s.setRetention(g, v1.RetentionPolicy{})
	if len(s.nodes) > 1 { // a sole node's hold may also cover a jump, after which soft-deleted versions would expire
		s.must(s.operator, "resume expiry", func(ctx context.Context, c *session) error { return c.ResumeExpiry(ctx, time.Now()) })
	}
	s.must(s.operator, "turn GC on", func(ctx context.Context, c *session) error {
		status, err := c.Status(ctx)
		if err == nil && !slices.ContainsFunc(status.Problems, func(p v1.Problem) bool { return p.Check == "gc" }) {
			s.violate(documented, "status does not say that GC is off: %+v", status.Problems)
		}
		return errors.Join(err, c.SwitchCollection(ctx, false))
	})
}

// rollBack starts a node from a copy of its data directory that lacks a publish. It must catch up or refuse to serve.
func (s *sim) rollBack(like version) {
	s.awaitCalm()
	m := s.nodeIn(like.regions[0])
	old, newest := m.conf.Data+".old", m.conf.Data+".newest"
	s.stop(m)
	s.require(os.CopyFS(old, os.DirFS(m.conf.Data)))
	s.start(m)
	s.awaitNodes()
	s.publishVersion(s.newVersion(s.galleryOf(like), "os", m.region, servetest.Solid(s.rand, 1<<20)))

	s.note("FAULT: %s is rolled back", m.name)
	s.stop(m)
	s.require(errors.Join(os.Rename(m.conf.Data, newest), os.Rename(old, m.conf.Data)))
	s.startOrPutBack(m, newest)
	s.checkNodesAgree()
}

// startOrPutBack starts a node from a bad data directory. If the node refuses to serve, it gets the good one back.
func (s *sim) startOrPutBack(m *machine, good string) {
	if err := s.startOrRefuse(m); err != nil {
		s.note("    %s refuses to serve: %v", m.name, err)
		s.require(errors.Join(os.RemoveAll(m.conf.Data), os.Rename(good, m.conf.Data)))
		s.start(m)
	}
	s.require(os.RemoveAll(good))
	s.awaitNodes()
}

// startOrRefuse starts a node and waits until it is ready. If it returns an error, the node is not running.
func (s *sim) startOrRefuse(m *machine) error {
	if err := s.tryStart(m); err != nil {
		return err
	}
	err := s.within(20*time.Second, m.Ready)
	if err != nil {
		_ = m.Stop() // it may repeat the reason
		m.log.Close()
	}
	return err
}

// loseFirstNode starts the first node, which is still configured to bootstrap, without its data directory.
func (s *sim) loseFirstNode() {
	s.awaitCalm()
	m := s.nodes[0]
	kept := m.conf.Data + ".newest"
	s.note("FAULT: %s starts without its data directory", m.name)
	s.stop(m)
	s.require(os.Rename(m.conf.Data, kept))
	if err := s.tryStart(m); err == nil {
		s.violate(agreed, "%s created a second cluster", m.name)
	}
	s.require(errors.Join(os.RemoveAll(m.conf.Data), os.Rename(kept, m.conf.Data)))
	s.start(m)
	s.awaitNodes()
}

// runFast runs one node of several with a clock that is 10 days fast, and offers it the leadership.
func (s *sim) runFast(m *machine) {
	s.note("FAULT: the clock of %s is fast", m.name)
	for _, m.skew = range []time.Duration{10 * 24 * time.Hour, 0} {
		s.stop(m)
		s.start(m)
		s.awaitNodes()
		if m.skew != 0 {
			_ = s.try(s.operator, m, func(ctx context.Context, c *session) error { return c.TransferLeadership(ctx) })
			<-time.After(retentionPass)
		}
	}
	s.checkNodesAgree()
}

// jumpAhead restarts a sole node 10 days later, which it cannot tell from a fast clock. Soft-deleted versions must stay.
func (s *sim) jumpAhead() {
	s.awaitCalm()
	if len(s.nodes) > 1 {
		s.runFast(s.nodeIn())
		return
	}
	s.note("FAULT: the clock jumps")
	s.stop(s.nodes[0])
	s.disconnect()
	<-time.After(10 * 24 * time.Hour)
	s.start(s.nodes[0])
	s.awaitNodes()
	<-time.After(2 * retentionPass)
	s.audit()
}
