package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestAdditionalReplicaSets(t *testing.T) {
	r := newHarness(t)
	r.bootstrapAt(10, "a", "b")
	d := r.publish(1, 1)
	put := func(extra gallery.ReplicaCounts) *command.VersionPut {
		v := version(1, d, "a", "a", "b")
		v.Publishing.TargetRegions[0].Additional = extra
		v.Publishing.TargetRegions[1].ReplicaCount = 100 // the limit applies to each region
		return &command.VersionPut{Version: v}
	}
	r.do(put(gallery.ReplicaCounts{}))
	r.refuse(gallery.ErrInvalid, put(gallery.ReplicaCounts{PremiumLRS: 1})) // no premium store
	r.do(&command.StorePut{Store: gallery.Store{ID: store(9), Region: "a", Name: "fast", Zone: "1",
		Class: gallery.ClassPremium, Kind: gallery.KindFilesystem}})
	r.do(put(gallery.ReplicaCounts{StandardLRS: 1, PremiumLRS: 1}))
	r.replicate(1, key(d, "a", 2), 1)
	wantRegion := func(replicas int, state gallery.ReplicaState) {
		t.Helper()
		v := r.m.View()
		if got := v.ObservedStatus(v.Version(versionRef(1)))[0]; len(got.Replicas) != replicas || got.State != state {
			t.Errorf("%d replicas, %s; want %d, %s", len(got.Replicas), got.State, replicas, state)
		}
	}
	wantRegion(3, gallery.ReplicaReplicating)
	r.replicate(1, key(d, "a", 101), 1)
	wantRegion(3, gallery.ReplicaCompleted)

	if put(gallery.ReplicaCounts{StandardLRS: 50, PremiumLRS: 50}).Version.Validate() == nil {
		t.Error("101 replicas in one region were accepted")
	}
	r.do(put(gallery.ReplicaCounts{StandardLRS: 1}))
	if r.m.View().Replica(key(d, "a", 101)) != nil {
		t.Error("the premium replica was not removed")
	}
}
