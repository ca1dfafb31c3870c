package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/testing/harness/seeded"
)

const (
	// quickGC also turns the read cache off, so that every pull reads the stores.
	quickGC   = "collection: {grace: 50ms}\nmemory: {read_cache: 0}\n"
	repairOff = "checks: {repair: false}\n"
)

// awaitStores waits until the stores of all regions together have these numbers of damaged and kept replicas.
func (u user) awaitStores(t *testing.T, wantDamaged, wantKept int) {
	t.Helper()
	eventually(t, fmt.Sprintf("%d damaged and %d kept replicas", wantDamaged, wantKept), func() error {
		var damaged, kept int
		for _, store := range read[[]v1.StoreStatus](t, u, "store", "list") {
			damaged, kept = damaged+store.Damaged, kept+store.Kept
		}
		if damaged != wantDamaged || kept != wantKept {
			return fmt.Errorf("%d are damaged and %d kept", damaged, kept)
		}
		return nil
	})
}

// awaitRepairs waits until each region has repaired a replica and none is damaged. Unlike verify, it starts nothing.
func (u user) awaitRepairs(t *testing.T, regions ...string) {
	t.Helper()
	eventually(t, "repairs in "+strings.Join(regions, ", "), func() error {
		checks := map[string]*v1.RegionCheck{}
		for _, r := range read[v1.Status](t, u, "status").Regions {
			checks[r.Name] = r.Check
		}
		for _, region := range regions {
			if c := checks[region]; c == nil || c.Repairs == 0 || c.Message != "" || len(c.Running) > 0 {
				return fmt.Errorf("region %s: %+v", region, c)
			}
		}
		return nil
	})
	u.awaitStores(t, 0, 0)
}

func TestRemovedReplicaIsKeptForRepair(t *testing.T) {
	t.Parallel()
	checkRemovedReplicaIsKept(t, "a=2", func(s *servers) { s.says(t, "version update g/i/1.0.0 --regions a=1", 0) })
}

// The leader enforces retention once a minute. The test sets the policy before it waits for its turn, so that other
// tests run in that minute.
func TestRemovedReplicaIsKeptForRepairUnderRetention(t *testing.T) {
	checkRemovedReplicaIsKept(t, "a,b", func(s *servers) {
		s.says(t, "retention set g/i --keep 1", 0)
		t.Parallel()
		awaitStreamEvent(t, s.listen(t, "a", "?version=g/i/1.0.0"), "the removal of region b", func(v1.Event) bool {
			return len(read[v1.Version](t, s.user, "version", "show", "g/i/1.0.0").TargetRegions) == 1
		})
	})
}

// checkRemovedReplicaIsKept lets remove take a version's good replica while the remaining one is silently damaged. Repairs
// are off, so that garbage collection runs while the removed replica has the only intact copy.
func checkRemovedReplicaIsKept(t *testing.T, targets string, remove func(*servers)) {
	regions := strings.Split(strings.TrimSuffix(targets, "=2"), ",")
	last := regions[len(regions)-1]
	s := startServersWith(t, regions, nil, quickGC+repairOff)
	disk := image(t, filepath.Join(t.TempDir(), "disk"), 2, seeded.Seed(t))
	data := sample(t, disk, mib)
	s.ok(t, "publish", disk, "g/i/1.0.0", "--regions", targets, "--wait", "all")
	for _, newer := range []string{"g/i/2.0.0", "g/i/3.0.0"} { // retention spares latest and its fallback
		s.ok(t, "publish", image(t, disk+".newer", 1, 1), newer, "--regions", targets, "--wait", "all")
	}
	var good string
	for _, region := range regions {
		for path, at := range holders(t, s.store(region), data) {
			if region == "a" && strings.Contains(path, "/1/p/") {
				edit(t, path, at, []byte("damage"))
			} else {
				good = path
			}
		}
	}
	isKept := func() bool {
		s.ok(t, "operator", "gc", "--region", last)
		_, ok := holders(t, s.store(last), data)[good]
		return ok
	}

	remove(s)
	s.awaitStores(t, 1, 1)
	if !isKept() {
		t.Fatal("garbage collection has deleted the only intact copy")
	}
	s.says(t, "status", 0, "keeps g/i/1.0.0 until a remaining replica has been read back")
	s.says(t, "doctor", 1, "g/i/1.0.0", "damaged in a", "the data of its removed replicas is kept")
	s.pullsAs(t, "g/i/1.0.0", disk)

	check(t, s.user, 9, "--region", "a", "--repair")
	s.awaitStores(t, 0, 0)
	if isKept() {
		t.Error("the removed replica's data outlasts the read-back")
	}
	s.pullsAs(t, "g/i/1.0.0", disk)
	check(t, s.user, 0, "--region", "a")
}

// A drain deduplicates against a silently damaged pack in its target. It must not end before that is repaired.
func TestStoreDrainWaitsForAnIntactCopy(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a"}, nil, quickGC)
	disk := image(t, filepath.Join(t.TempDir(), "disk"), 2, seeded.Seed(t))
	s.ok(t, "publish", disk, "g/i/1.0.0")
	s.restartWithStores(t, "a", fmt.Sprintf("{name: main, kind: filesystem, path: %s, reserve: 1MiB}", s.store("a")),
		fmt.Sprintf("{name: second, kind: filesystem, path: %s2, reserve: 1MiB}", s.store("a")))
	s.ok(t, "store", "drain", "a/main", "--wait")
	s.ok(t, "store", "drain", "a/main", "--cancel")
	corrupt(t, s.store("a"), sample(t, disk, mib))

	s.says(t, "store drain a/second --wait", 0, "ready to remove")
	s.ok(t, "store", "remove", "a/second")
	s.pullsAs(t, "g/i/1.0.0", disk)
	s.awaitRepairs(t, "a")
	check(t, s.user, 0, "--region", "a")
}

// Two regions have different bad frames of an encrypted and of a soft-deleted version.
func TestEncryptedAndSoftDeletedVersionsHeal(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b"}, nil, quickGC)
	encrypted := image(t, filepath.Join(t.TempDir(), "encrypted"), 2, seeded.Seed(t))
	deleted := image(t, filepath.Join(t.TempDir(), "deleted"), 2, seeded.Seed(t)+1)
	s.ok(t, "encryption-set", "create", "keys")
	s.ok(t, "publish", encrypted, "g/encrypted/1.0.0", "--encryption-set", "keys", "--regions", "a,b", "--wait", "all")
	for region, percent := range map[string]int64{"a": 5, "b": 90} {
		files, _ := objects(t, s.store(region))
		for path, size := range files {
			if strings.Contains(path, "/1/p/") {
				edit(t, path, size*percent/100, []byte("damage"))
			}
		}
	}
	s.ok(t, "gallery", "update", "g", "--soft-delete")
	s.ok(t, "publish", deleted, "g/deleted/1.0.0", "--regions", "a,b", "--wait", "all")
	s.ok(t, "version", "delete", "g/deleted/1.0.0")
	corrupt(t, s.store("a"), sample(t, deleted, 1000))
	corrupt(t, s.store("b"), sample(t, deleted, 2*mib-1000))

	for _, region := range s.regions {
		if counts, all := check(t, s.user, 9, "--region", region); counts["damaged"] != 2 {
			t.Errorf("region %s: %+v", region, all)
		}
	}
	s.awaitRepairs(t, s.regions...)
	s.ok(t, "version", "restore", "g/deleted/1.0.0")
	for _, region := range s.regions {
		s.ok(t, "operator", "gc", "--region", region)
		check(t, s.user, 0, "--region", region)
		s.at(region).pullsAs(t, "g/encrypted/1.0.0", encrypted)
		s.at(region).pullsAs(t, "g/deleted/1.0.0", deleted)
	}
}

// A chunk that is intact nowhere costs only the version that needs it, and publishing the image again cures that version.
// Until then, a purge must leave the chunk's pack.
func TestChunkThatIsIntactNowhere(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a"}, nil, quickGC)
	dir, seed := t.TempDir(), seeded.Seed(t)
	whole := image(t, filepath.Join(dir, "whole"), 6, seed)
	part := func(name string, size int) string { return image(t, filepath.Join(dir, name), size, seed) }
	broken, spared := part("broken", 2), part("spared", 1) // both begin like whole, and share its pack
	secret := sample(t, whole, 5*mib)
	s.ok(t, "publish", whole, "g/whole/1.0.0")
	s.ok(t, "publish", broken, "g/broken/1.0.0", "--base", "g/whole/1.0.0")
	s.ok(t, "publish", spared, "g/spared/1.0.0", "--base", "g/whole/1.0.0")
	s.ok(t, "version", "delete", "g/whole/1.0.0")
	corrupt(t, s.store("a"), sample(t, broken, 5*mib/4))

	s.says(t, "verify --region a --repair", 9, "not repaired", "publish the image again")
	s.awaitStores(t, 1, 0)
	s.pullsAs(t, "g/spared/1.0.0", spared)
	s.fails(t, 9, nil, "pull", "g/broken/1.0.0", "-o", filepath.Join(dir, "out"))
	if r := s.says(t, "doctor", 1, "g/broken/1.0.0", "no healthy replica"); strings.Contains(r.out, "g/spared") {
		t.Errorf("doctor names an intact version:\n%s", r.out)
	}
	s.says(t, "status g/broken/1.0.0", 0, "Damaged")
	wantTexts(t, s.sendRequest(t, "GET", s.address("a")+"/metrics", s.vars["LOGGIA_TOKEN"], nil).body,
		`loggia_version_fault{fault="unreadable",name="g/broken/1.0.0"`)
	s.fails(t, 1, []string{"not everything was erased", "/1/p/"}, "operator", "gc", "--region", "a", "--purge")
	s.pullsAs(t, "g/spared/1.0.0", spared)

	s.ok(t, "publish", broken, "g/broken/1.0.1")
	s.awaitStores(t, 0, 0)
	s.pullsAs(t, "g/broken/1.0.0", broken)
	s.says(t, "doctor", 0)
	s.ok(t, "operator", "gc", "--region", "a", "--purge")
	if left := holders(t, s.store("a"), secret); len(left) > 0 {
		t.Errorf("the deleted version's data is still in %v", left)
	}
	check(t, s.user, 0, "--region", "a")
}
