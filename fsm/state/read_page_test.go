package state_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// A cursor must give the same rows whether or not its own row still exists.
func TestCursorsAndCounts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	name := func() string { return []string{"a", "A.b", "ab", "a-", "b"}[random.IntN(5)] }
	tx := state.New().Begin(1, 1, time.Time{})
	defer tx.Abort()
	for range 300 {
		v, s := &gallery.ImageVersion{}, &gallery.Snapshot{}
		v.Ref.Gallery, v.Ref.Image, v.Ref.Version.Patch = gallery.GalleryName(name()), gallery.ImageName(name()), random.Uint32N(600)
		s.Ref.Subscription, s.Ref.Group = gallery.SubscriptionID(name()), gallery.GroupName(name())
		s.Ref.Name = gallery.SnapshotName(name())
		state.Put(tx, v)
		state.Put(tx, s)
		all, ofImage := following(tx.AllVersions(), v), following(tx.Versions(v.Ref.ImageRef), v)
		snapshots := following(tx.SnapshotsOfSubscription(s.Ref.Subscription), s)
		if random.IntN(2) == 0 {
			state.Delete(tx, v)
			state.Delete(tx, s)
		}
		if !slices.Equal(slices.Collect(tx.VersionsAfter(&v.Ref)), all) ||
			!slices.Equal(slices.Collect(tx.VersionsAfter(nil)), tx.AllVersions()) ||
			!slices.Equal(slices.Collect(tx.VersionsOfImageAfter(v.Ref.ImageRef, &v.Ref.Version)), ofImage) ||
			!slices.Equal(slices.Collect(tx.VersionsOfImageAfter(v.Ref.ImageRef, nil)), tx.Versions(v.Ref.ImageRef)) {
			t.Fatalf("wrong versions around %s", v.Ref)
		}
		if !slices.Equal(slices.Collect(tx.SnapshotsAfter(s.Ref)), snapshots) {
			t.Fatalf("wrong snapshots after %s", s.Ref)
		}
		if got, want := tx.SnapshotsIn(s.Ref.GroupRef), len(tx.Snapshots(s.Ref.GroupRef)); got != want {
			t.Fatalf("counted %d snapshots, want %d", got, want)
		}
	}
}

func following[T comparable](rows []T, row T) []T { return rows[slices.Index(rows, row)+1:] }
