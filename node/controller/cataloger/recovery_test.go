package cataloger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	ct "loggia/node/controller/controllertest"
	"loggia/node/data/catalog"
	"loggia/testing/harness/faults"
)

var plain = gallery.DomainOf(ct.Tenant)

// afterRestore runs a story with a backup of this release, which records its lineage, and with one of release 0.7.0.
func afterRestore(t *testing.T, story func(*testing.T, *recovered)) {
	for _, version := range []uint32{command.FloorVersion, command.CurrentVersion} {
		t.Run(fmt.Sprint("cluster version ", version), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &recovered{harness: newHarness(t, version)}
				h.Do(&command.StoresServed{Node: ct.Node(100), Stores: []gallery.StoreID{ct.Store(1)}})
				h.remote = &resource.Evidence{}
				h.Before = func(command.Command) { time.Sleep(time.Millisecond) }
				h.c, h.stop = h.start(1)
				story(t, h)
			})
		})
	}
}

type recovered struct {
	*harness
	c    *Controller
	stop func()
}

func (h *recovered) backup() []byte {
	var b bytes.Buffer
	h.Must(h.Snapshot().Write(&b))
	return b.Bytes()
}

// restore loses the node once the catalog has caught up, and starts another from a backup.
func (h *recovered) restore(backup []byte) {
	<-time.After(maxLag)
	h.stop()
	h.restoreStopped(backup)
}

func (h *recovered) restoreStopped(backup []byte) {
	h.Must(h.Restore(bytes.NewReader(backup)))
	renewal := &command.ClusterSetGeneration{Generation: h.Entries() + 1, From: h.View().Index()}
	clock := h.Clock
	h.Clock = func() time.Time { return time.Unix(1, 0) } // a recovery does not advance the state's time
	h.Do(renewal)
	h.Clock = clock
	h.own(renewal.Generation)
	h.restart()
}

func (h *recovered) restart() {
	h.stop()
	h.c, h.stop = h.start(1)
	<-time.After(maxLag)
}

func (h *recovered) set(channel gallery.ChannelName, n int) {
	h.Do(&command.ChannelSet{Image: ct.Image, Name: channel, Version: new(ct.Version(n).Ref.Version)})
}

// publishAs publishes the content of version n under another number, or under its own with a new disk.
func (h *recovered) publishAs(number, n int) {
	disk := ct.Disk(1000 + int(h.Entries()))
	h.Do(ct.Completion(h.OpenUpload("b", 1<<20), disk, digest.Of(fmt.Append(nil, n))))
	row := ct.Version(number, "b")
	row.Disks[0].Disk = disk
	h.Do(&command.VersionPut{Version: row})
}

func (h *recovered) dismiss() {
	h.Do(&command.ClusterSetVersion{Version: command.CurrentVersion})
	h.Do(&command.EvidenceDismiss{Stores: []gallery.StoreID{ct.Store(2)}})
}

// lists compares the later changes, where ? marks a conflict and > a channel's target, and checks the problem.
func (h *recovered) lists(want string) {
	h.T.Helper()
	<-time.After(maxLag)
	problems := h.c.Problems()
	list, err := h.c.LaterChanges(h.T.Context())
	h.Must(err)
	var got []string
	for _, c := range list.Value {
		text := c.Kind + ":" + strings.TrimPrefix(strings.TrimPrefix(c.Name, "g/i/"), "0.0.")
		if c.Kind == v1.LaterUnreadable {
			text = c.Kind
		}
		if c.Channel != nil && len(c.Channel.Moves) > 0 {
			text += ">" + strings.TrimPrefix(c.Channel.Moves[0].Version, "0.0.")
		}
		if c.Conflict != "" {
			text += "?"
		}
		got = append(got, text)
	}
	if strings.Join(got, " ") != want {
		h.T.Fatalf("the later changes are %q, want %q: %+v", got, want, list.Value)
	}
	if len(problems) != min(len(got), 1) || len(problems) == 1 && problems[0].Code != "later-changes" {
		h.T.Fatalf("the problems are %+v for the changes %q", problems, got)
	}
}

func (h *recovered) collectable() bool {
	err := h.c.CheckKnown(h.T.Context(), h.View(), gallery.RepositoryKey{Store: ct.Store(2), Slot: 1, Domain: plain}, h.store)
	if !errors.Is(err, ErrLaterVersions) {
		h.Must(err)
	}
	return err == nil
}

func (h *recovered) earlierEntries() (n int) {
	keys, err := catalog.List(h.T.Context(), h.objects, catalog.Prefix)
	h.Must(err)
	earlier, _ := splitByGeneration(keys, h.View().Cluster().Generation)
	return len(earlier)
}

// loseChanges makes a backup, one change of each kind, and restores the backup.
func (h *recovered) loseChanges() (backup []byte) {
	h.publish(1, 2, 3, 4)
	h.set("stable", 1)
	h.set("old", 1)
	backup = h.backup()

	h.publish(5)
	h.revoke(2)
	h.remove(3)
	h.remove(4)
	h.publishAs(4, 44)
	h.set("stable", 5)
	h.set("beta", 1)
	h.Do(&command.ChannelDelete{Image: ct.Image, Name: "old"})
	h.restore(backup)
	return backup
}

const lostChanges = "revocation:2 deletion:3 deletion:4 version:4? version:5 channel:beta>1 channel:old channel:stable>5"

func TestLaterChangesStayUntilTheyAreTakenOver(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.loseChanges()
		h.lists(lostChanges)
		h.expect("1 2 2! 3 4 4 5")
		h.restart()
		h.lists(lostChanges)
		if err := h.retire(plain); h.collectable() || !errors.Is(err, ErrLaterVersions) {
			t.Fatalf("garbage collection may delete later versions: %v", err)
		}

		h.revoke(2)
		h.revoke(3)
		h.publishAs(5, 5)
		h.set("beta", 1)
		h.lists("deletion:4 version:4? channel:old channel:stable>5")
		h.remove(4)
		h.publishAs(4, 44)
		h.set("stable", 5)
		h.Do(&command.ChannelDelete{Image: ct.Image, Name: "old"})
		h.lists("")
		h.settle("1 2! 3! 4 5")
		if n := h.earlierEntries(); n > 0 || !h.collectable() {
			t.Errorf("%d entries from before the restore are left", n)
		}
	})
}

func TestSecondRestoreKeepsTheEvidence(t *testing.T) {
	for _, ofRestoredCluster := range []bool{false, true} {
		afterRestore(t, func(t *testing.T, h *recovered) {
			backup := h.loseChanges()
			if ofRestoredCluster {
				h.AddDisk(9) // advances the state's time beyond the later entries
				backup = h.backup()
			}
			h.restore(backup)
			h.lists(lostChanges)
		})
	}
}

func TestDismissalWorksWhateverTheStoreDoes(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.loseChanges()
		h.store.Add(faults.Rule{Op: faults.Delete, Err: errors.New("refused")})
		h.dismiss()
		h.restart()
		list, err := h.c.LaterChanges(t.Context())
		isLater := func(p v1.Problem) bool { return p.Code == "later-changes" }
		if err != nil || len(list.Value) > 0 || slices.ContainsFunc(h.c.Problems(), isLater) || !h.collectable() {
			t.Fatalf("after a dismissal: %+v, %v, %+v", list, err, h.c.Problems())
		}
		h.store.Heal()
		h.settle("1 2 3 4")
	})
}

func TestGivingUpRemovesOnlyTheVersions(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.loseChanges()
		h.Must(h.c.GiveUp(t.Context(), h.View(), gallery.RepositoryKey{Store: ct.Store(2), Slot: 1, Domain: plain}, h.store))
		h.Must(h.retire(plain))
		h.lists("revocation:2 deletion:3 deletion:4 channel:beta>1 channel:old channel:stable>5")
	})
}

func TestCatalogThatWasBehindIsNoEvidence(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1, 2, 3)
		h.set("stable", 1)
		h.revoke(3)
		h.settle("1 2 3!")
		h.stop()
		h.set("stable", 2)
		h.remove(1)
		h.Do(&command.VersionRevoke{Ref: ct.Version(3).Ref, Undo: true})
		h.publish(4)
		h.restoreStopped(h.backup())
		h.lists("")
		h.settle("2 3 4")
	})
}

func TestDecisionsAfterTheRecoveryWin(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.loseChanges()
		h.stop() // the store is offline meanwhile
		h.remove(2)
		h.Do(&command.VersionRevoke{Ref: ct.Version(3).Ref, Undo: true})
		h.set("stable", 3)
		h.publishAs(5, 5)
		h.revoke(5)
		h.remove(5)
		h.restart()
		h.lists("deletion:4 version:4? channel:beta>1 channel:old")
		h.expect("1 3 4 4")
	})
}

func TestEntryUndoesNoRevocation(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1)
		h.revoke(1)
		backup := h.backup()
		h.Do(&command.VersionRevoke{Ref: ct.Version(1).Ref, Undo: true})
		h.restore(backup)
		h.lists("revocation:1?")
	})
}

func TestDamagedLaterEntryStaysAndProtects(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1)
		backup := h.backup()
		<-time.After(maxLag)
		h.publish(2)
		<-time.After(maxLag)
		h.stop()
		newest := slices.MaxFunc(h.keys(catalog.KindVersion), func(a, b catalog.Key) int { return a.Compare(b.Position) })
		h.Must(h.objects.Put(t.Context(), newest.String(), []byte("rot")))
		h.restoreStopped(backup)
		h.lists("unreadable?")
		if h.collectable() || !slices.Contains(h.keys(catalog.KindVersion), newest) {
			t.Error("the damaged entry no longer protects its data")
		}
	})
}

func TestLostEntryIsNoCertainDeletion(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1)
		h.settle("1")
		lost := h.keys(catalog.KindVersion)[0]
		backup := h.backup()
		h.publish(2)
		<-time.After(maxLag)
		h.stop()
		h.Must(h.objects.Delete(t.Context(), lost.String()))
		h.restoreStopped(backup)
		h.lists("deletion:1? version:2")
	})
}

// restoreBeforeReplica restores a state that has version 2 only in region a. This store has a later entry of it, which
// names some holders.
func (h *recovered) restoreBeforeReplica(holders ...gallery.StoreID) {
	h.publish(1)
	h.Do(ct.Completion(h.OpenUpload("a", 1<<20), ct.Disk(2), digest.Of([]byte("2"))))
	h.Do(&command.VersionPut{Version: ct.Version(2, "a")})
	backup := h.backup()
	h.AddDisk(9)
	<-time.After(maxLag)
	h.stop()
	for subject, w := range derive(h.View(), ct.Store(1)).entries {
		key := catalog.Key{Subject: subject, Position: positionOf(h.View()), Sum: w.sum}
		entry := w.entry(h.View())
		entry.Time = time.Now()
		if entry.Version != nil {
			entry.Version.Disks[0].Stores = holders
		}
		object, err := catalog.Encode(key, entry, nil)
		h.Must(err)
		h.Must(h.objects.Put(h.T.Context(), key.String(), object))
	}
	h.restoreStopped(backup)
}

func TestEntryOfALaterReplicaStaysUntilItsVersionIsWithdrawn(t *testing.T) {
	for name, withdraw := range map[string]func(*recovered){
		"revoked":   func(h *recovered) { h.revoke(2) },
		"collected": func(h *recovered) { h.Must(h.retire(plain)) },
	} {
		t.Run(name, func(t *testing.T) {
			afterRestore(t, func(t *testing.T, h *recovered) {
				h.restoreBeforeReplica(ct.Store(1), ct.Store(2))
				h.lists("")
				h.expect("1 2")

				withdraw(h)
				h.settle("1")
			})
		})
	}
}

func TestGarbageCollectionKeepsTheEntryThatExplainsAMove(t *testing.T) {
	deletion := resource.Finding{
		LaterChange: v1.LaterChange{Kind: v1.LaterDeletion, Subscription: string(ct.Subscription), Name: "g/i/0.0.2"},
		Holders:     []gallery.StoreID{ct.Store(1)},
	}
	for name, c := range map[string]struct {
		remote *resource.Evidence
		kept   bool
	}{
		"the other store reports a deletion": {&resource.Evidence{Findings: []resource.Finding{deletion}}, true},
		"the other store is not read":        {nil, true},
		"the other store reports nothing":    {&resource.Evidence{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			afterRestore(t, func(t *testing.T, h *recovered) {
				h.remote = c.remote
				h.restoreBeforeReplica(ct.Store(2))
				if c.kept {
					if err := h.retire(plain); !errors.Is(err, errExplainsMove) {
						t.Fatalf("got %v", err)
					}
					h.settle("1 2")
					h.dismiss()
				}
				h.Must(h.retire(plain))
				h.settle("1")
			})
		})
	}
}

func TestStoresCorrectEachOther(t *testing.T) {
	west := &gallery.Store{ID: ct.Store(1), Region: "west", Name: "main"}
	east := &gallery.Store{ID: ct.Store(2), Region: "east", Name: "main"}
	both := []gallery.StoreID{west.ID, east.ID}
	found := func(kind string, index uint64, change func(*resource.Finding)) []resource.Finding {
		f := resource.Finding{LaterChange: v1.LaterChange{Kind: kind, Name: "g/i/x"}, Generation: 1, Index: index, Holders: both}
		change(&f)
		return []resource.Finding{f}
	}
	agrees := func(f *resource.Finding) { f.Agrees = true }
	differs := func(*resource.Finding) {}
	missing := func(f *resource.Finding) { f.Missing = true }
	onlyEast := func(f *resource.Finding) { f.Agrees, f.Holders = true, both[1:] }
	revoked := func(f *resource.Finding) { f.Missing, f.Reason = true, "leak" }

	for name, c := range map[string]struct {
		west, east []resource.Finding
		want       string
	}{
		"a channel moved back":       {found(v1.LaterChannel, 10, differs), found(v1.LaterChannel, 20, agrees), "obsolete"},
		"a channel moved on":         {found(v1.LaterChannel, 20, differs), found(v1.LaterChannel, 10, agrees), "open"},
		"a replica was removed":      {found(v1.LaterDeletion, 20, differs), found(v1.LaterDeletion, 20, onlyEast), "obsolete"},
		"east missed a deletion":     {found(v1.LaterDeletion, 20, differs), found(v1.LaterDeletion, 10, agrees), "open"},
		"east is unread":             {found(v1.LaterDeletion, 20, differs), nil, "conflict"},
		"west missed a deletion":     {found(v1.LaterVersion, 10, missing), nil, "conflict"},
		"west missed a revocation":   {found(v1.LaterVersion, 10, missing), found(v1.LaterVersion, 20, revoked), "revoked"},
		"both agree with the state":  {found(v1.LaterChannel, 10, agrees), nil, "none"},
		"both have the same version": {found(v1.LaterVersion, 10, missing), found(v1.LaterVersion, 10, missing), "open"},
	} {
		var unread error
		if name == "east is unread" {
			unread = gallery.ErrUnavailable
		}
		eastIndex := uint64(30)
		if name == "a channel moved on" { // a newer catalog would have the move
			eastIndex = 10
		}
		changes := merge([]storeReport{
			{store: west, Evidence: resource.Evidence{Generation: 1, Index: 15, Findings: c.west}},
			{store: east, err: unread, Evidence: resource.Evidence{Generation: 1, Index: eastIndex, Findings: c.east}},
		})
		got := "open"
		switch {
		case len(changes) != 1:
			got = "none"
		case changes[0].Obsolete:
			got = "obsolete"
		case changes[0].Conflict != "":
			got = "conflict"
		case changes[0].Reason != "":
			got = "revoked"
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s: %+v", name, got, c.want, changes)
		}
	}
}

func (h *harness) StoreEvidence(context.Context, gallery.NodeID, gallery.StoreID) (resource.Evidence, error) {
	if h.remote == nil {
		return resource.Evidence{}, gallery.ErrUnavailable
	}
	return *h.remote, nil
}

func (h *harness) AdoptKey(context.Context, gallery.NodeID, gallery.StoreID, gallery.Domain) error {
	return gallery.ErrUnavailable
}

// The cluster from the old backup knows neither version 2 nor the channels, which must not count as their deletion.
func TestNewerBackupAfterOneThatWasTooOld(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1)
		h.set("stable", 1)
		h.set("gone", 1)
		tooOld := h.backup()
		h.publish(2, 3)
		h.set("stable", 2)
		h.set("beta", 2)
		h.revoke(3)
		h.Do(&command.ChannelDelete{Image: ct.Image, Name: "gone"})
		newer := h.backup()
		h.publish(4)

		h.restore(tooOld)
		h.AddDisk(9)
		h.set("other", 1)
		h.restore(newer)
		h.lists("version:4 channel:other>1")
	})
}

// The entry is two generations old, but each recovered state had the version.
func TestVersionDeletedAfterASecondRestoreIsNotImportedAgain(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.restoreBeforeReplica(ct.Store(1), ct.Store(2))
		h.AddDisk(10)
		h.restore(h.backup())
		h.remove(2)
		h.restart()
		h.lists("version:2?")
	})
}

// The first restore writes an entry for the deleted version, which the older backup lacks.
func TestOlderSecondBackupRevivesNoVersion(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1)
		older := h.backup()
		h.publish(2, 3, 4)
		newer := h.backup()
		h.remove(2)
		h.remove(4)
		h.publishAs(4, 4)
		h.restore(newer)
		h.lists("deletion:2")

		h.restore(older)
		h.lists("version:2? version:3 version:4")
		h.restart()
		h.lists("version:2? version:3 version:4")
		h.restore(newer)
		h.lists("deletion:2")
	})
}

func TestVersionThatOnlyLeftOneStoreIsTakenOver(t *testing.T) {
	report := func(store int, dropped bool, holders ...gallery.StoreID) storeReport {
		f := finding(v1.LaterVersion, "", "g/i/0.0.1", "it was published")
		f.Dropped, f.Holders = dropped, holders
		return storeReport{store: &gallery.Store{ID: ct.Store(store)}, Evidence: resource.Evidence{Findings: []resource.Finding{f}}}
	}
	both := []gallery.StoreID{ct.Store(1), ct.Store(2)}
	if got := merge([]storeReport{report(1, true, both...), report(2, false, ct.Store(2))}); got[0].Conflict != "" {
		t.Errorf("a version that has moved: %+v", got)
	}
	if got := merge([]storeReport{report(1, true, both...), report(2, false, both...)}); got[0].Conflict == "" {
		t.Errorf("a version whose deletion one store has missed: %+v", got)
	}
}

func TestChannelWithoutVersionInOneRegionIsTakenOver(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1)
		backup := h.backup()
		h.set("stable", 1)
		h.Do(&command.ChannelRollback{Image: ct.Image, Name: "stable", Regions: []gallery.RegionName{"a"}})
		h.restore(backup)
		h.lists("channel:stable>1")
	})
}

// The first backup has revocations that were undone later. The second has version 1 unrevoked, and lacks version 2.
func TestOlderSecondBackupHidesNoUndo(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.Do(&command.ClusterSetVersion{Version: command.CurrentVersion})
		undo := func() {
			h.Do(&command.VersionRevoke{Ref: ct.Version(1).Ref, Undo: true})
			h.Do(&command.VersionRevoke{Ref: ct.Version(2).Ref, Undo: true})
		}
		h.publish(1)
		older := h.backup()
		h.publish(2)
		h.revoke(1)
		h.revoke(2)
		newer := h.backup()
		undo()
		h.restore(newer)
		h.restore(older)

		h.revoke(1)
		h.publishAs(2, 2)
		h.revoke(2)
		h.restart()
		h.lists("revocation:1? revocation:2?")
		undo()
		h.lists("")
	})
}
