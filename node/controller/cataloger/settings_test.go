package cataloger

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	ct "loggia/node/controller/controllertest"
	"loggia/node/data/catalog"
)

// changeEachField calls changed for each field below v, with a function that gives that field another value.
func changeEachField(v reflect.Value, path string, changed func(path string, set func())) {
	set := func(value reflect.Value) { changed(path, func() { v.Set(value.Convert(v.Type())) }) }
	switch {
	case v.Type().String() == "time.Time":
		set(v.MethodByName("AddDate").Call(slices.Repeat([]reflect.Value{reflect.ValueOf(1)}, 3))[0])
	case v.Type() == reflect.TypeFor[json.RawMessage]():
		set(reflect.ValueOf("1"))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			changeEachField(v.Field(i), path+"."+v.Type().Field(i).Name, changed)
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		changeEachField(v.Elem(), path, changed)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fallthrough
	case v.Kind() == reflect.Array:
		changeEachField(v.Index(0), path, changed)
	case v.Kind() == reflect.Map:
		m := reflect.MakeMap(v.Type())
		m.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
		set(m)
	case v.Kind() == reflect.Bool:
		set(reflect.ValueOf(true))
	default:
		set(reflect.ValueOf('x')) // a number or a string
	}
}

func TestEveryFieldOfAnEntryIsCompared(t *testing.T) {
	notSettings := strings.Fields(`.Resource.Subscription .Resource.Name .Resource.Created .EncryptedDomains .Deleted
		.Channels.Name .Channels.Versions .Channels.Regional .Channels.RequiredKey .Channels.RequiredChannel
		.Channels.Moved .Revocation.Reason .Revocation.Time
		.Disks.LUN .Disks.Size .Disks.Root .Disks.Domain .Disks.SHA256 .Disks.Stores`)
	for _, kind := range []string{"Gallery", "Definition", "Version"} {
		var e catalog.Entry
		changeEachField(reflect.ValueOf(&e).Elem().FieldByName(kind), "", func(path string, set func()) {
			before := settingsOf(e)
			set()
			if found := differences(before, settingsOf(e)); (len(found) == 0) != slices.Contains(notSettings, path) {
				t.Errorf("a change of %s%s gives %+v", kind, path, found)
			}
		})
	}
}

func (h *recovered) edit(n int, change func(*gallery.ImageVersion)) {
	row := *h.View().Version(ct.Version(n).Ref)
	change(&row)
	h.Do(&command.VersionPut{Version: row})
}

func exclude(v *gallery.ImageVersion) { v.Publishing.ExcludeFromLatest = true }
func retag(v *gallery.ImageVersion)   { v.Tags = map[string]string{"n": fmt.Sprint(v.ETag)} }

func (h *recovered) firstChange() v1.LaterChange {
	list, err := h.c.LaterChanges(h.T.Context())
	h.Must(err)
	return list.Value[0]
}

func TestLaterSettingsStayUntilTheStateAgrees(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1, 2, 3)
		backup := h.backup()
		change := func() {
			h.edit(1, exclude)
			h.Do(&command.VersionPut{Version: ct.Version(2, "b", "a")})
			g, image := *h.View().Gallery(ct.Image.GalleryRef), *h.View().Image(ct.Image)
			g.Description, image.Description = "later", "later"
			h.Do(&command.GalleryPut{Gallery: g})
			h.Do(&command.ImagePut{Image: image})
		}
		change()
		h.restore(backup)
		h.restart()
		h.lists("settings:g settings:g/i settings:1 settings:2")

		h.edit(1, func(*gallery.ImageVersion) {}) // neither hides the change, nor is overwritten without asking
		h.edit(3, retag)
		h.lists("settings:g settings:g/i settings:1? settings:2")
		change()
		h.lists("")
		if n := h.earlierEntries(); n > 0 {
			t.Errorf("%d entries from before the restore are left", n)
		}
	})
}

func TestStoreCannotWeakenAProtection(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1)
		image := *h.View().Image(ct.Image)
		image.RequireEncryption = true
		h.Do(&command.ImagePut{Image: image})
		backup := h.backup()
		image.RequireEncryption, image.Description = false, "later"
		h.Do(&command.ImagePut{Image: image})
		h.restore(backup)
		h.lists("settings:g/i")
		if s := h.firstChange().Settings; len(s) != 2 || s[0].Conflict != "" || !s[1].Forcible {
			t.Errorf("got %+v", s)
		}
	})
}

func TestSettingsOfAnAbandonedRestoreAreNoChanges(t *testing.T) {
	for _, order := range [][2]int{{0, 1}, {1, 0}} {
		afterRestore(t, func(t *testing.T, h *recovered) {
			h.publish(1, 2)
			backups := [][]byte{h.backup()}
			h.edit(1, retag)
			h.edit(2, retag)
			backups = append(backups, h.backup())
			h.edit(1, exclude)
			h.restore(backups[order[0]])
			h.restore(backups[order[1]])
			h.lists([]string{"settings:1 settings:2", "settings:1"}[order[1]])
			if c := h.firstChange(); !strings.Contains(c.Detail, "excludeFromLatest was set to true") {
				t.Errorf("got %+v", c)
			}
		})
	}
}

func TestUndoneReleaseIsNoFallback(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1, 2, 3, 4)
		h.set("stable", 1)
		h.set("stable", 2)
		backup := h.backup()
		h.Do(&command.ChannelRollback{Image: ct.Image, Name: "stable"})
		h.set("stable", 3)
		h.restore(backup)
		for _, want := range []string{"[{ [0.0.3 0.0.1]}]", "[{ [0.0.4 0.0.1]}]"} {
			if got := fmt.Sprint(h.firstChange().Channel.Stacks); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			h.set("stable", 4) // the operator's move stays
		}
	})
}

func TestRestoredVersionIsNotWithdrawnAgain(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.publish(1, 2)
		h.revoke(2)
		h.settle("1 2!")
		backup := h.backup()
		h.remove(1)
		h.remove(2)
		h.restore(backup)
		h.lists("deletion:1 deletion:2")
		h.Do(&command.ClusterSetVersion{Version: command.CurrentVersion})
		h.Do(&command.VersionWithdraw{Ref: ct.Version(1).Ref})
		h.Do(&command.VersionPut{Version: ct.Version(1, "b"), Restore: true})
		h.edit(1, retag)
		h.lists("deletion:2")
	})
}

func TestNoDeletionIsInferredWhileAnyStoreIsUnread(t *testing.T) {
	west, east := &gallery.Store{ID: ct.Store(1)}, &gallery.Store{ID: ct.Store(2)}
	recorded := resource.Finding{LaterChange: v1.LaterChange{Kind: v1.LaterDeletion, Name: "g/i/1.0.0"}}
	inferred := recorded
	inferred.Holders = []gallery.StoreID{west.ID}
	with := func(f resource.Finding) resource.Evidence { return resource.Evidence{Findings: []resource.Finding{f}} }
	for name, other := range map[string]storeReport{
		"offline":   {store: east, err: gallery.ErrUnavailable},
		"dismissed": {store: east, dismissed: true},
		"damaged":   {store: east, Evidence: with(finding(v1.LaterUnreadable, "", "", ""))},
	} {
		for _, f := range []resource.Finding{recorded, inferred} {
			if c := merge([]storeReport{{store: west, Evidence: with(f)}, other})[0]; (c.Conflict == "") != (f.Holders == nil) {
				t.Errorf("%s: got %+v for %+v", name, c, f)
			}
		}
	}
}

func TestNewerCatalogOutdatesASetting(t *testing.T) {
	west, east := &gallery.Store{ID: ct.Store(1)}, &gallery.Store{ID: ct.Store(2)}
	f := finding(v1.LaterSettings, "", "g/i", "")
	f.Holders = []gallery.StoreID{west.ID, east.ID}
	for name, other := range map[string]resource.Evidence{
		"newer":   {Index: 30, Settings: true},
		"older":   {Index: 10, Settings: true},
		"dropped": {Index: 30, Settings: true, Findings: []resource.Finding{finding(v1.LaterDeletion, "", "g/i/1.0.0", "")}},
	} {
		all := merge([]storeReport{{store: west, Evidence: resource.Evidence{Index: 20, Findings: []resource.Finding{f}}}, {store: east, Evidence: other}})
		if c := all[len(all)-1]; c.Obsolete != (name == "newer") {
			t.Errorf("%s: got %+v", name, c)
		}
	}
}

func TestGarbageCollectionWaitsForTheTakeoverOfALaterReplica(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.AddDisk(1)
		h.Do(&command.VersionPut{Version: ct.Version(1, "a")})
		backup := h.backup()
		h.Do(&command.VersionPut{Version: ct.Version(1, "a", "b")})
		key, disk := gallery.ReplicaKey{Disk: ct.Disk(1), Region: "b", Slot: 1}, h.View().Disk(ct.Disk(1))
		g := h.Do(&command.ReplicaClaim{Replica: key, Node: ct.Node(1), Lease: ct.Lease}).Value.(*command.ReplicaGranted)
		h.Do(&command.ReplicaComplete{Replica: key, Epoch: g.Replica.Claim.Epoch, RepositoryEpoch: g.RepositoryEpoch, Root: disk.Root, Table: disk.Table})
		h.restore(backup)
		h.lists("settings:1")
		if err := h.retire(plain); !errors.Is(err, errLaterReplica) {
			t.Errorf("got %v", err)
		}
		h.dismiss()
		h.Must(h.retire(plain))
	})
}

func TestAbandonedRestoreHidesNoSoftDeletion(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		g := *h.View().Gallery(ct.Image.GalleryRef)
		g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
		h.Do(&command.GalleryPut{Gallery: g})
		h.publish(1)
		older := h.backup()
		h.publish(2)
		newer := h.backup()
		h.remove(2)
		h.restore(newer)
		h.restore(older)
		h.lists("version:2?")
	})
}
