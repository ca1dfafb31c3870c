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
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/node"
	"loggia/node/recovery"
	"loggia/transfer/serve/servetest"
)

func init() {
	register(
		operation{"restore a backup", 1, with((*sim).restoreBackup)},
		operation{"restore the newest scheduled backup", 1, with((*sim).restoreScheduled, version.intact)},
		operation{"restore a backup from before a revocation", 1, with((*sim).restoreBeforeRevocation)},
		operation{"roll a data directory back", 1, with((*sim).rollBack, version.copyable)},
		operation{"lose the first node's data directory", 1, (*sim).loseFirstNode},
		operation{"start 10 days ahead", 1, with((*sim).jumpAhead)},
	)
}

// restoreBackup loses all nodes and follows the runbook. The backup has a retention policy that was removed since, and
// must delete nothing before the operator has repeated such changes.
func (s *sim) restoreBackup(g galleryState) {
	s.audit()
	hasPolicy := s.setRetention(g, v1.RetentionPolicy{MaxVersions: 1})
	backup := s.takeBackup()
	if hasPolicy && s.endRetention(g) > 0 {
		return // the backup may or may not have these deletions
	}
	saved := maps.Clone(s.model)
	s.publish(g)
	s.loseAllNodes(backup, saved, recovery.RestoreOptions{})
	<-time.After(retentionPass)
	s.audit()
	s.setRetention(g, v1.RetentionPolicy{})
	s.must(s.operator, "preview expiry", func(ctx context.Context, c *session) error {
		due, err := c.DueExpiry(ctx)
		byPolicy := func(v v1.DueVersion) bool { return v.Action != "purge" }
		if err == nil && !due.Held {
			s.violate(protected, "expiry is not on hold after a restore")
		}
		if err == nil && slices.ContainsFunc(due.Versions, byPolicy) {
			s.violate(documented, "during the hold and without a policy, this is due: %+v", due)
		}
		return err
	})
	s.acceptRestore()
}

// restoreScheduled loses all nodes a minute after a revocation. The newest scheduled backup must have it.
func (s *sim) restoreScheduled(v version) {
	s.audit()
	<-time.After(time.Minute) // the backups of earlier changes have been written
	if !s.revoke(v) {
		return
	}
	<-time.After(90 * time.Second)
	files, err := filepath.Glob(filepath.Join(s.backups(), "*.backup"))
	s.require(err)
	backup, err := os.ReadFile(slices.Max(files)) // the names begin with the time
	s.require(err)
	s.loseAllNodes(backup, s.model, recovery.RestoreOptions{})
	s.model[v.id].check(s)
	s.audit()
	if _, err := os.Stat(slices.Max(files)); err != nil {
		s.violate(protected, "the backup from before the disaster was rotated out: %v", err)
	}
	s.acceptRestore()
}

// restoreBeforeRevocation restores a backup that lacks a revocation which a host has seen. The host must not go back to
// that version. With --hold-downloads, nobody else gets it either until the operator has revoked it again.
func (s *sim) restoreBeforeRevocation(g galleryState) {
	s.audit()
	h, good, bad := s.hostOnBadRelease(g, s.nodes[0])
	if h == nil {
		return
	}
	defer h.stop()
	backup, saved := s.takeBackup(), maps.Clone(s.model)
	s.revoke(bad)
	h.await(s, bad, good)
	held := s.oneIn(2)
	if !held {
		s.loseAllNodes(backup, saved, recovery.RestoreOptions{})
	} else if s.loseAllNodes(backup, saved, recovery.RestoreOptions{HoldDownloads: true}); s.attempt(s.ownPull(bad), bad.content, s.nodeIn()) == nil {
		s.violate(staysRevoked, "%s is served while downloads are held", bad)
	}
	<-time.After(3 * hostInterval)
	h.await(s, bad, good)
	bad.revoked = s.name("defect ")
	s.model[bad.id] = bad
	s.must(g.owner.user, "repeat the revocation", func(ctx context.Context, c *session) error {
		_, err := c.RevokeVersion(ctx, bad.gallery, bad.image, bad.name, bad.revoked)
		return err
	})
	if held {
		s.must(s.operator, "resume downloads", func(ctx context.Context, c *session) error { return c.ResumeDownloads(ctx) })
	}
	s.audit()
	s.acceptRestore()
}

func (s *sim) takeBackup() (backup []byte) {
	s.must(s.operator, "take a backup", func(ctx context.Context, c *session) error {
		body, err := c.Backup(ctx)
		if err != nil {
			return err
		}
		defer body.Close()
		backup, err = io.ReadAll(body)
		return err
	})
	return backup
}

// loseAllNodes restores the first node from a backup, whose model is saved, and lets the others join again.
func (s *sim) loseAllNodes(backup []byte, saved model, with recovery.RestoreOptions) {
	s.note("FAULT: all nodes are lost")
	for _, m := range s.nodes {
		s.kill(m)
		s.require(os.RemoveAll(m.conf.Data))
	}
	s.model = saved
	first := s.nodes[0]
	_, err := node.Restore(first.conf, "simulated", bytes.NewReader(backup), slog.New(slog.DiscardHandler), with)
	s.require(err)
	s.start(first)
	s.ready(first)
	token, err := os.ReadFile(first.Dir().TokenFile())
	if err != nil {
		s.violate(documented, "the restore left no operator token: %v", err)
	}
	s.operator.token = strings.TrimSpace(string(token))
	s.token = s.operator.token
	s.disconnect()
	for _, m := range s.nodes[1:] {
		s.join(m)
	}
	s.awaitNodes()
}

// acceptRestore ends the runbook.
func (s *sim) acceptRestore() {
	s.must(s.operator, "dismiss the later changes", func(ctx context.Context, c *session) error {
		list, err := c.LaterChanges(ctx)
		if err != nil {
			return err
		}
		return rescue.Dismiss(ctx, c.Client, list)
	})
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
func (s *sim) jumpAhead(g galleryState) {
	s.awaitCalm()
	if !g.softDelete {
		s.switchSoftDelete(g)
	}
	v := s.newVersion(g, "os", s.regionNames()[0], s.newData())
	if s.publishVersion(v); s.model[v.id] != nil {
		s.deleteVersion(v)
	}
	if len(s.nodes) > 1 {
		s.runFast(s.nodeIn())
		return
	}
	s.note("FAULT: the clock jumps")
	s.stop(s.nodes[0])
	s.disconnect()
	for _, h := range all[fleetHost](s) {
		h.stop() // 10 days of retries would take long to simulate
	}
	<-time.After(10 * 24 * time.Hour)
	s.start(s.nodes[0])
	s.awaitNodes()
	<-time.After(2 * retentionPass)
	s.audit()
}
