package machine_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/testing/harness/scale"
)

// Allocations stand in for CPU time, which a loaded machine cannot measure.
func TestApplyCostIsIndependentOfVersionsPerDisk(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	d := r.publish(1, 1)
	n := 0
	put := func() {
		n++
		v := version(n, d, "a", "a", "b") // b has no replica yet, so every operation stays open
		start := &gallery.OperationStart{ID: id[gallery.OperationID](0x60, n), Kind: gallery.OperationCreate, Resource: v.Scope()}
		if res := r.send(command.Header{Operation: start}, &command.VersionPut{Version: v}); res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	few := testing.AllocsPerRun(20, put)
	for n < 400 {
		put()
	}
	if many := testing.AllocsPerRun(20, put); many > 1.5*few {
		t.Errorf("a put allocates %.0f times beside 400 versions and %.0f times beside 20", many, few)
	}
	r.replicate(1, key(d, "b", 1), 2)
	if open := r.m.View().OpenOperations(); len(open) > 0 {
		t.Errorf("%d operations are open after the replica completed", len(open))
	}
}

func TestTalliesMatchTheRows(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b", "c")
	d := r.publish(1, 1)
	r.do(&command.VersionPut{Version: version(100, d, "a", "a")})
	random := rand.New(rand.NewPCG(1, 2))
	priorities := []gallery.Priority{"", gallery.PriorityLow, gallery.PriorityNormal, gallery.PriorityHigh}
	for step := range scale.Of(60, 200) {
		v := version(random.IntN(5), d, "a", []gallery.RegionName{"a", "c", "b"}[:1+random.IntN(3)]...)
		v.Safety.AllowDeletionOfReplicatedLocations = true
		v.Publishing.ReplicaCount, v.Publishing.Priority = random.IntN(4), priorities[random.IntN(4)]
		if r.m.View().Version(v.Ref) != nil && random.IntN(2) == 0 {
			r.do(&command.VersionDelete{Ref: v.Ref})
		} else {
			r.do(&command.VersionPut{Version: v})
		}
		view := r.m.View()
		count, rank := map[gallery.RegionName]int{}, map[gallery.RegionName]int{}
		for _, v := range view.AllVersions() {
			for _, target := range v.Publishing.Targets() {
				count[target.Region] = max(count[target.Region], target.ReplicaCount)
				rank[target.Region] = max(rank[target.Region], target.Priority.Rank())
			}
		}
		got := view.TargetsOfDisk(d)
		wrong := func(x gallery.TargetRegion) bool {
			return x.ReplicaCount != count[x.Region] || x.Priority.Rank() != rank[x.Region]
		}
		if len(got) != len(count) || slices.ContainsFunc(got, wrong) {
			t.Fatalf("step %d: targets %v, want counts %v and ranks %v", step, got, count, rank)
		}
		if got, want := view.VersionsIn(sub, "a"), len(view.AllVersions()); got != want {
			t.Fatalf("step %d: counted %d versions, want %d", step, got, want)
		}
		restored := machine.New()
		if err := restored.Restore(bytes.NewReader(r.snapshot())); err != nil {
			t.Fatal(err)
		}
		if again := restored.View().TargetsOfDisk(d); !slices.Equal(got, again) {
			t.Fatalf("step %d: targets %v after a restore, %v before", step, again, got)
		}
	}
}
