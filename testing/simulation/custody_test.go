//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/gallery"
	"loggia/node"
	"loggia/node/recovery"
	"loggia/transfer/serve/servetest"
)

// collectTime covers a garbage collection of a rot with its grace period.
const collectTime = 25 * time.Second

// must repeats requests until they succeed.
func (s *rot) must(what string, do func(context.Context, *client.Client) error) {
	s.t.Helper()
	s.await(5*time.Minute, what, func() error { return s.try("a", "", do) })
	s.note("%s", what)
}

func (s *rot) backUp() (backup []byte) {
	s.must("take a backup", func(ctx context.Context, cl *client.Client) error {
		body, err := cl.Backup(ctx)
		if err != nil {
			return err
		}
		defer body.Close()
		backup, err = io.ReadAll(body)
		return err
	})
	return backup
}

// restore loses all nodes and follows the runbook. Garbage collection then runs at once, with --accept-unexplained.
func (s *rot) restore(backup []byte) {
	s.note("FAULT: all nodes are lost")
	s.restored = true
	for _, m := range s.nodes {
		s.kill(m)
		s.require(os.RemoveAll(m.conf.Data))
	}
	first := s.nodes[0]
	_, err := node.Restore(first.conf, "simulated", bytes.NewReader(backup), slog.New(slog.DiscardHandler), recovery.RestoreOptions{})
	s.require(err)
	s.start(first)
	s.ready(first)
	s.keys(first.Dir())
	for _, m := range s.nodes[1:] {
		seat := "standby"
		if m.name == m.region+"1" {
			seat = "voter"
		}
		s.must("let "+m.name+" join", func(ctx context.Context, cl *client.Client) error {
			join, err := cl.JoinToken(ctx, v1.JoinTokenRequest{Region: m.region, Seat: seat, TTL: "1h"})
			m.conf.Cluster.Token = join.Token
			return err
		})
		s.start(m)
		s.ready(m)
	}
	s.must("resume expiry and garbage collection", func(ctx context.Context, cl *client.Client) error {
		return errors.Join(cl.ResumeExpiry(ctx, time.Now()), cl.SwitchCollection(ctx, false))
	})
	for _, region := range regions {
		_ = s.try("a", "accept unexplained garbage of "+region, func(ctx context.Context, cl *client.Client) error {
			_, err := cl.Collect(ctx, v1.CollectRequest{Region: region, Accept: true})
			return err
		})
	}
}

// knownRepositories returns the repositories of the cluster state, named as the oracle does.
func (s *rot) knownRepositories() (map[string]bool, error) {
	known := map[string]bool{}
	return known, s.try("a", "", func(ctx context.Context, cl *client.Client) error {
		all, err := cl.Collections(ctx, "", "")
		for _, c := range all.Value {
			known[fmt.Sprintf("%s/%s/%d", c.Region, c.Store, c.Slot)] = true
		}
		return err
	})
}

// dismissLaterChanges lets garbage collection continue in a store that got a version after the backup, if the restored
// cluster has deleted that version without ever seeing it there. No version is published between a backup and its restore.
func (s *rot) dismissLaterChanges() {
	s.must("dismiss later changes", func(ctx context.Context, cl *client.Client) error {
		list, err := cl.LaterChanges(ctx)
		if err != nil || len(list.Value) == 0 {
			return err
		}
		for _, change := range list.Value {
			s.note("    later change: %+v", change)
			if change.Kind == v1.LaterVersion && change.Conflict == "" && !change.Obsolete {
				s.t.Errorf("the takeover would import a version that the cluster has deleted: %+v", change)
			}
		}
		return rescue.Dismiss(ctx, cl, list)
	})
}

// restoreAfterMoves restores a backup that is older than some moves, removals and collections, which may be unfinished.
func (s *rot) restoreAfterMoves() {
	backup := s.backUp()
	for range 6 {
		oneOf(s, []func(){s.retarget, s.drainRegion, s.drainRegion, s.drainStore, s.spread, s.collect})()
		<-time.After(time.Duration(s.r.IntN(12000)) * time.Millisecond)
	}
	s.restore(backup)
}

// publishOnlyIn publishes a version with one replica.
func (s *rot) publishOnlyIn(region string, d servetest.Disk) *entry {
	s.require(s.publish(d, region, false))
	e := s.versions[len(s.versions)-1]
	s.setRegions(e, region)
	return e
}

// setRegions changes a version's regions, and waits for the new replicas and the read-back.
func (s *rot) setRegions(e *entry, names ...string) {
	var targets []v1.TargetRegion
	for _, name := range names {
		targets = append(targets, v1.TargetRegion{Name: name})
	}
	s.must(fmt.Sprint("move ", e.name, " to ", names), func(ctx context.Context, cl *client.Client) error {
		_, err := cl.PatchVersion(ctx, "g", "i", e.name, v1.VersionPatch{TargetRegions: &targets, AllowRemoval: true}, client.Precondition{})
		return err
	})
	<-time.After(5 * time.Second)
	s.await(time.Minute, "the replicas", s.whole)
}

// spoil corrupts every data pack of a store, without anybody noticing.
func (s *rot) spoil(store *silentStore) {
	s.note("FAULT: the data in %s is corrupt", store.name)
	s.require(store.Store.List(s.t.Context(), "", "", func(i blobstore.Info) error {
		if kindOf(i.Key) != "p" {
			return nil
		}
		var data []byte
		s.o.locked(func() { data = store.stored(i.Key) })
		data[100]++
		return store.Store.Put(s.t.Context(), i.Key, data)
	}))
}

// A version moves from region a to region b after the backup. The restored state knows nothing of b's copy.
func TestMovedVersionSurvivesARestore(t *testing.T) {
	for name, loseOriginal := range map[string]func(*rot){
		"the original was collected": func(s *rot) { s.collectAll(false); <-time.After(collectTime) },
		"the original has rotted":    func(s *rot) { s.spoil(s.o.stores[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRot(t, 1)
				s.prepare()
				s.publishOnlyIn("b", servetest.Solid(s.r, 128<<10))
				s.publishOnlyIn("a", servetest.Solid(s.r, 256<<10))
				// A kept copy in the backup would start a read-back after the restore, which also saves b's copy.
				s.collectAll(false)
				<-time.After(collectTime)
				backup := s.backUp()
				s.drainFully("a", "b")
				loseOriginal(s)
				s.restore(backup)
				<-time.After(10 * time.Second)
				s.dismissLaterChanges() // b's catalog would also keep the copy
				s.collectAll(true)
				<-time.After(collectTime)
				s.settle()
			})
		})
	}
}

// Region c had no repository at the time of the backup, and nothing is written to it after the restore.
func TestRestoreFindsAnUnknownRepository(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.prepare()
		cl := s.client("a")
		s.publishTo(cl, 1, "a")
		cl.Close()
		backup := s.backUp()
		s.drainFully("a", "c")
		s.collectAll(false)
		<-time.After(collectTime)
		s.restore(backup)
		s.must("heal", func(ctx context.Context, cl *client.Client) error {
			return cl.Check(ctx, "a", v1.CheckRequest{}, func(e v1.CheckEvent) error {
				if e.Finding != nil && e.Finding.Bad() {
					return fmt.Errorf("%+v", *e.Finding)
				}
				return nil
			})
		})
	})
}

// Region c had no repository at the time of the backup. A transfer into it has left packs, but no version record.
// They stay until the repository is used again.
func TestUnknownRepositoryIsCollectedOnceItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.prepare()
		s.homeOnly = true
		e := s.publishOnlyIn("a", servetest.Solid(s.r, 256<<10))
		s.publishOnlyIn("a", servetest.Solid(s.r, 128<<10))
		backup := s.backUp()
		s.setRegions(e, "a", "c")
		for _, store := range s.o.stores {
			s.require(store.Store.List(t.Context(), "", "", func(i blobstore.Info) error {
				if kindOf(i.Key) != "v" || store.name[0] != 'c' {
					return nil
				}
				return store.Store.Delete(t.Context(), i.Key)
			}))
		}
		s.restore(backup)
		<-time.After(10 * time.Second)
		s.o.locked(func() { delete(s.o.needs, e.name) })
		s.versions = s.versions[1:]
		s.require(s.try("a", "delete "+e.name, func(ctx context.Context, cl *client.Client) error {
			return cl.DeleteVersion(ctx, "g", "i", e.name, client.Precondition{})
		}))
		main := s.o.stores[slices.IndexFunc(s.o.stores, func(store *silentStore) bool { return store.name == "c/main" })]
		var leftovers []string
		s.o.locked(func() { leftovers = slices.Collect(maps.Keys(main.packs)) })
		stored := func() (n int) {
			s.o.locked(func() {
				for _, key := range leftovers {
					if main.stored(key) != nil {
						n++
					}
				}
			})
			return n
		}
		if s.settle(); len(leftovers) == 0 || stored() != len(leftovers) {
			t.Fatalf("%d of %d packs are left in the unknown repository", stored(), len(leftovers))
		}
		s.setRegions(s.versions[0], "a", "c")
		if s.settle(); stored() > 0 {
			t.Errorf("%d packs are left after the repository was used", stored())
		}
	})
}

// Region c had no repository at the time of the backup, and has the only copy of a later version.
func TestRestoreLeavesALaterVersionInAnUnknownRepository(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.prepare()
		s.homeOnly = true
		s.publishOnlyIn("a", servetest.Solid(s.r, 128<<10))
		backup := s.backUp()
		s.publishOnlyIn("c", servetest.Solid(s.r, 256<<10)) // the oracle fails the test if its packs are deleted
		s.restore(backup)
		<-time.After(collectTime)
		s.must("accept unexplained garbage", func(ctx context.Context, cl *client.Client) error {
			_, err := cl.Collect(ctx, v1.CollectRequest{Region: "c", Accept: true})
			if errors.Is(err, gallery.ErrNotFound) {
				return nil
			}
			return err
		})
		<-time.After(2 * collectTime)
	})
}

func (s *rot) drainFully(from, to string) {
	s.must("drain "+from+" to "+to, func(ctx context.Context, cl *client.Client) error {
		left, err := cl.DrainRegion(ctx, from, to)
		if err == nil && left.Pending+left.Waiting > 0 {
			return fmt.Errorf("%+v", left)
		}
		return err
	})
}

// The only intact copy has been marked for deletion in another region when the damage is found.
func TestRepairReadsMarkedPacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.prepare()
		s.require(s.publish(servetest.Solid(s.r, 256<<10), "a", true))
		s.await(time.Minute, "the replicas", s.whole)
		s.setRegions(s.versions[0], "a")
		s.collectAll(false)
		<-time.After(3 * time.Second)
		s.spoil(s.o.stores[0])
		_ = s.try("a", "pull", func(ctx context.Context, cl *client.Client) error { return s.same(ctx, cl, s.versions[0]) })
		s.settle()
	})
}

// Two versions in different regions have the same content. One is deleted while the other is silently damaged.
func TestDeletedTwinIsKeptForRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.prepare()
		d := servetest.Solid(s.r, 256<<10)
		s.publishOnlyIn("a", d)
		twin := s.publishOnlyIn("b", d)
		s.collectAll(false)
		<-time.After(collectTime)
		s.spoil(s.o.stores[0])
		s.o.locked(func() { delete(s.o.needs, twin.name) })
		s.versions = s.versions[:1]
		s.must("delete the twin", func(ctx context.Context, cl *client.Client) error {
			if err := cl.DeleteVersion(ctx, "g", "i", twin.name, client.Precondition{}); !errors.Is(err, gallery.ErrNotFound) {
				return err
			}
			return nil
		})
		s.collectAll(false)
		<-time.After(collectTime)
		s.settle()
	})
}
