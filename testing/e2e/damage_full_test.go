//go:build full

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	v1 "loggia/api/v1"
	"loggia/testing/harness/s3servers"
	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
	"loggia/transfer/pack"
)

// bucketPack is a pack that was read from a region's bucket.
type bucketPack struct {
	region, key string
	object      []byte
	dir         *pack.Directory
}

func readPacks(t *testing.T, s3 *minio.Client, region, bucket string) (packs []bucketPack) {
	t.Helper()
	for info := range s3.ListObjects(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true}) {
		if info.Err != nil {
			t.Fatal(info.Err)
		}
		if !strings.Contains(info.Key, "/1/p/") && !strings.Contains(info.Key, "/1/m/") {
			continue
		}
		body, err := s3.GetObject(t.Context(), bucket, info.Key, minio.GetObjectOptions{})
		if err != nil {
			t.Fatal(err)
		}
		p := bucketPack{region: region, key: info.Key}
		p.object, err = io.ReadAll(body)
		body.Close()
		if err == nil {
			p.dir, _, err = pack.ParseDirectory(p.object, info.Size)
		}
		if err != nil {
			t.Fatal(err)
		}
		packs = append(packs, p)
	}
	return packs
}

// damageAllButOneCopy changes every pack, so that each chunk stays intact in exactly one region. Frames are dealt to the
// regions in turn. A pack whose frames all stay, such as one with a single frame, gets a damaged directory. It returns the
// bytes of the damaged frames by region.
func damageAllButOneCopy(t *testing.T, regions []string, packs []bucketPack) map[string]int64 {
	t.Helper()
	owner, damaged, dealt := map[chunk.ID]string{}, map[string]int64{}, 0
	for _, p := range packs {
		before := damaged[p.region]
		for _, f := range p.dir.Frames {
			region := owner[f.Chunks[0].ID]
			if region == "" {
				region = regions[dealt%len(regions)]
				dealt++
			}
			for _, ref := range f.Chunks {
				if other := owner[ref.ID]; other != "" && other != region {
					t.Fatalf("the regions have chunk %s in different frames", ref.ID.Short())
				}
				owner[ref.ID] = region
			}
			if region != p.region {
				clear(p.object[f.Offset:f.End()])
				damaged[p.region] += int64(f.Stored)
			}
		}
		if damaged[p.region] == before {
			p.object[p.dir.DataSize()] ^= 0xff
		}
	}
	return damaged
}

func (s *servers) hasScrubbed(t *testing.T, region string) bool {
	return slices.ContainsFunc(read[v1.Status](t, s.user, "status").Regions, func(r v1.Region) bool {
		return r.Name == region && r.Check != nil
	})
}

// scrubs returns an error unless a scrub of a region finds nothing bad.
func (s *servers) scrubs(t *testing.T, region string, args ...string) error {
	if r := s.run(t, append([]string{"verify", "--region", region}, args...)...); r.code != 0 {
		return fmt.Errorf("%+v", r)
	}
	return nil
}

// Every pack of three regions is damaged, and each chunk is intact in only one. The regions must heal each other, and
// transfer little more than the damaged frames.
func TestThreeDamagedRegionsHeal(t *testing.T) {
	t.Parallel()
	srv, regions := s3servers.Start(t, s3servers.MinIO), []string{"a", "b", "c"}
	s3, err := srv.S3()
	if err != nil {
		t.Fatal(err)
	}
	buckets, stores := map[string]string{}, map[string]string{}
	for _, region := range regions {
		buckets[region] = srv.NewBucket(t)
		stores[region] = fmt.Sprintf("- {kind: s3, links: none, s3: {endpoint: '%s', bucket: %s, region: %s, style: path, "+
			"ca_file: %s, access_key: %s, secret_key: %s}}", srv.Endpoint, buckets[region], srv.Region, srv.CAFile, srv.AccessKey, srv.SecretKey)
	}
	var gates []*gate // all traffic between the nodes passes them
	s := startPreparedServers(t, regions, stores, quickGC, func(s *servers, region string) {
		g, url := startGate(t, s.address(region), unlimitedBudget, unlimitedBudget)
		gates = append(gates, g)
		saveText(t, s.conf[region], loadText(t, s.conf[region])+"advertise: "+strings.TrimPrefix(url, "https://")+"\n")
	})
	traffic := func() (total int64) {
		for _, g := range gates {
			total += g.relayed()
		}
		return total
	}
	disk := image(t, filepath.Join(t.TempDir(), "disk"), 128, seeded.Seed(t))
	s.ok(t, "publish", disk, "g/i/1.0.0", "--regions", "a,b,c", "--wait", "all")

	var packs []bucketPack
	for _, region := range regions {
		packs = append(packs, readPacks(t, s3, region, buckets[region])...)
	}
	damaged, stored := damageAllButOneCopy(t, regions, packs), int64(0)
	for _, p := range packs {
		stored += int64(len(p.object))
		_, err := s3.PutObject(t.Context(), buckets[p.region], p.key, bytes.NewReader(p.object), int64(len(p.object)), minio.PutObjectOptions{})
		if err != nil {
			t.Fatal(err)
		}
	}

	before := traffic()
	needed := damaged["a"] + damaged["b"] + damaged["c"]
	// A region learns of its damage when it is read. The source that the others try last is asked only for chunks that it
	// has intact, so it needs a pull of its own.
	for _, region := range regions {
		if s.hasScrubbed(t, region) {
			continue
		}
		t.Log("pulling in region", region)
		s.at(region).pullsAs(t, "g/i/1.0.0", disk)
		s.awaitRepairs(t, region)
		needed += damaged[region] // the pull fetches them too
	}
	s.awaitRepairs(t, regions...)
	moved := traffic() - before
	t.Logf("%d packs of %d bytes, damaged frames %v: the nodes exchanged %d bytes, %.3f times what the pulls and the repairs need",
		len(packs), stored, damaged, moved, float64(moved)/float64(needed))
	if moved > needed*11/10 {
		t.Errorf("the nodes exchanged %d bytes for %d bytes of damaged frames", moved, needed)
	}
	for _, region := range regions { // only a scrub reads the directories of packs
		eventually(t, "a clean scrub of "+region, func() error {
			s.awaitRepairs(t, region) // verify would interrupt the repair of what the previous one has found
			return s.scrubs(t, region)
		})
	}
	for _, region := range regions {
		s.ok(t, "operator", "gc", "--region", region)
		if counts, all := check(t, s.user, 0, "--region", region); len(counts) > 0 {
			t.Errorf("region %s: %+v", region, all)
		}
		s.at(region).pullsAs(t, "g/i/1.0.0", disk)
	}
}

// A store is put back from a copy that lacks the newer of two versions.
func TestStoreRestoredFromAnOlderCopy(t *testing.T) {
	t.Parallel()
	for _, node := range []string{"running", "stopped"} {
		t.Run(node, func(t *testing.T) {
			t.Parallel()
			s := startServersWith(t, []string{"a", "b"}, nil, quickGC)
			dir, seed := t.TempDir(), seeded.Seed(t)
			disk := func(name string, n uint64) string { return image(t, filepath.Join(dir, name), 4, seed+n) }
			older, shared, single := disk("older", 0), disk("shared", 1), disk("single", 2)
			s.ok(t, "publish", older, "g/older/1.0.0")
			copied, _ := objects(t, s.store("a"))
			s.ok(t, "publish", shared, "g/shared/1.0.0", "--regions", "a,b", "--wait", "all")
			s.ok(t, "publish", single, "g/single/1.0.0")
			if node == "stopped" {
				s.daemons["a"].stop(t)
			}
			now, _ := objects(t, s.store("a"))
			for path := range now {
				if _, ok := copied[path]; !ok {
					remove(t, path)
				}
			}
			if node == "stopped" {
				s.begin("a")
				s.ready(t, "a")
			}

			// The index still lists this image's chunks.
			s.with("LOGGIA_RETRY_TIMEOUT=20s").ok(t, "publish", single, "g/single/1.0.1")
			s.pullsAs(t, "g/single/1.0.1", single)
			s.awaitRepairs(t, "a")
			s.ok(t, "operator", "gc", "--region", "a")
			check(t, s.user, 0, "--region", "a")
			for version, want := range map[string]string{"older": older, "shared": shared, "single": single} {
				s.pullsAs(t, "g/"+version+"/1.0.0", want)
			}
		})
	}
}

// The manual's steps for a store that is put back from a copy, which also has objects that were deleted since.
func TestRestoredStoreRunbook(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b"}, nil, quickGC)
	dir, seed := t.TempDir(), seeded.Seed(t)
	disk := func(name string, n uint64) string { return image(t, filepath.Join(dir, name), 4, seed+n) }
	deleted, shared, single := disk("deleted", 0), disk("shared", 1), disk("single", 2)
	s.ok(t, "publish", deleted, "g/deleted/1.0.0")
	backup := filepath.Join(dir, "backup")
	if err := os.CopyFS(backup, os.DirFS(s.store("a"))); err != nil {
		t.Fatal(err)
	}
	s.ok(t, "version", "delete", "g/deleted/1.0.0")
	s.ok(t, "operator", "gc", "--region", "a")
	s.ok(t, "publish", shared, "g/shared/1.0.0", "--regions", "a,b", "--wait", "all")
	s.ok(t, "publish", single, "g/single/1.0.0")

	s.daemons["a"].stop(t)
	if err := errors.Join(os.RemoveAll(s.store("a")), os.Rename(backup, s.store("a"))); err != nil {
		t.Fatal(err)
	}
	s.begin("a")
	s.ready(t, "a")
	check(t, s.user, 9, "--region", "a", "--repair")
	if r := s.says(t, "doctor", 1, "g/single/1.0.0"); strings.Contains(r.out, "g/shared") {
		t.Errorf("doctor names a version that another region has:\n%s", r.out)
	}
	s.ok(t, "publish", single, "g/single/1.0.1")
	eventually(t, "a clean scrub", func() error { return s.scrubs(t, "a", "--repair") })
	s.fails(t, 1, []string{"unexplained"}, "operator", "gc", "--region", "a")
	s.ok(t, "operator", "gc", "--region", "a", "--accept-unexplained")
	s.pullsAs(t, "g/single/1.0.0", single)
	if left := holders(t, s.store("a"), sample(t, deleted, mib)); len(left) > 0 {
		t.Errorf("the deleted version's data is still in %v", left)
	}
	s.says(t, "doctor", 0)
}

// A read-back needs no free space. If it finds damage in a full store, the removed replica stays until there is space for
// the repair. The test needs root to mount a file system.
func TestReadBackInAFullStore(t *testing.T) {
	t.Parallel()
	small := t.TempDir()
	tmpfs(t, small, "64m")
	store := filepath.Join(small, "store")
	s := startServersWith(t, []string{"a", "b"}, map[string]string{"a": store}, quickGC)
	intact := image(t, filepath.Join(t.TempDir(), "intact"), 4, seeded.Seed(t))
	broken := image(t, filepath.Join(t.TempDir(), "broken"), 4, seeded.Seed(t)+1)
	s.ok(t, "publish", intact, "g/intact/1.0.0", "--regions", "a,b", "--wait", "all")
	s.ok(t, "publish", broken, "g/broken/1.0.0", "--regions", "a,b", "--wait", "all")
	corrupt(t, store, sample(t, broken, mib))
	filler := fill(t, small, 0)
	storeState(t, s, "a", "a", "full")

	for _, version := range []string{"g/intact/1.0.0", "g/broken/1.0.0"} {
		s.ok(t, "version", "update", version, "--regions", "a", "--allow-removal")
	}
	s.awaitStores(t, 1, 1)
	s.ok(t, "operator", "gc", "--region", "b")
	if left := holders(t, s.store("b"), sample(t, intact, mib)); len(left) > 0 {
		t.Errorf("the intact version is still in %v", left)
	}
	s.pullsAs(t, "g/broken/1.0.0", broken)
	s.fails(t, 5, []string{"read back"}, "region", "remove", "b")

	remove(t, filler)
	within(t, 2*waitTimeout, "the repair", func() error {
		if len(holders(t, store, sample(t, broken, mib))) == 0 {
			return os.ErrNotExist
		}
		return nil
	})
	s.awaitRepairs(t, "a")
	s.ok(t, "operator", "gc", "--region", "b")
	s.pullsAs(t, "g/broken/1.0.0", broken)
	check(t, s.user, 0, "--region", "a")
}

// Release 0.5.0 drops a whole pack from the index for one bad frame, and then marks it for deletion. An upgrade within the
// grace period must save the intact chunks.
func TestUpgradeSavesUnindexedData(t *testing.T) {
	t.Parallel()
	released := buildRelease(t, "0d42116c")
	const version, longGrace = "g/i/1.0.0", "collection: {grace: 1h}\nmemory: {read_cache: 0}\n"
	seed := seeded.Seed(t)
	begin := func(t *testing.T, regions ...string) (*servers, string) {
		t.Parallel()
		s := startPreparedServers(t, regions, nil, longGrace, func(s *servers, _ string) { s.program = released })
		disk := image(t, filepath.Join(t.TempDir(), "disk"), 6, seed)
		s.ok(t, "publish", disk, version, "--regions", strings.Join(regions, ","), "--wait", "all")
		return s, disk
	}
	// upgrade has the release mark the pack of each replica that it has given up. The grace period is over when the new
	// binary starts.
	upgrade := func(t *testing.T, s *servers, givenUp int) {
		for _, region := range s.regions {
			s.ok(t, "operator", "gc", "--region", region, "--no-wait")
		}
		eventually(t, "the release to mark the packs", func() error {
			all := read[v1.Collections](t, s.user, "operator", "gc", "status").Value
			marked := slices.DeleteFunc(slices.Clone(all), func(c v1.Collection) bool {
				return c.State != "Waiting" || c.GarbageBytes < 64<<10 // segments and trees are smaller, and packs vary in size
			})
			if len(marked) < givenUp {
				return fmt.Errorf("%+v", all)
			}
			return nil
		})
		s.program = loggia
		for _, region := range s.regions {
			s.daemons[region].stop(t)
		}
		for _, region := range s.regions {
			saveText(t, s.conf[region], strings.Replace(loadText(t, s.conf[region]), longGrace, quickGC, 1))
			s.begin(region)
		}
		for _, region := range s.regions {
			s.ready(t, region)
		}
		eventually(t, "the sweeps to end", func() error {
			for _, c := range read[v1.Collections](t, s.user, "operator", "gc", "status").Value {
				if c.State == "Waiting" {
					return fmt.Errorf("%+v", c)
				}
			}
			return nil
		})
	}
	healed := func(t *testing.T, s *servers, disk string) {
		eventually(t, "the version to heal", func() error {
			if status := read[v1.VersionStatus](t, s.user, "status", version); status.State != "Completed" {
				return fmt.Errorf("%+v", status)
			}
			return nil
		})
		s.awaitStores(t, 0, 0)
		for _, region := range s.regions {
			s.ok(t, "operator", "gc", "--region", region)
			check(t, s.user, 0, "--region", region)
			s.at(region).pullsAs(t, version, disk)
		}
	}
	twoBadFrames := func(t *testing.T) (*servers, string) {
		s, disk := begin(t, "a", "b")
		corrupt(t, s.store("a"), sample(t, disk, 1000))
		corrupt(t, s.store("b"), sample(t, disk, 5*mib))
		s.pullsAs(t, version, disk)
		eventually(t, "the release to lose the version in both regions", func() error {
			if got := states(read[v1.VersionStatus](t, s.user, "status", version)); got["a"] != "Failed" || got["b"] != "Failed" {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
		return s, disk
	}

	t.Run("a bad frame in each of two regions", func(t *testing.T) {
		s, disk := twoBadFrames(t)
		upgrade(t, s, 1)
		healed(t, s, disk)
	})
	t.Run("then verify --repair as the release advises", func(t *testing.T) {
		s, disk := twoBadFrames(t)
		for _, region := range s.regions {
			s.run(t, "verify", "--region", region, "--repair")
		}
		upgrade(t, s, 2)
		healed(t, s, disk)
	})
	t.Run("a removed replica and a bad frame in the other", func(t *testing.T) {
		s, disk := begin(t, "a", "b")
		s.ok(t, "version", "update", version, "--regions", "a", "--allow-removal")
		corrupt(t, s.store("a"), sample(t, disk, 1000))
		upgrade(t, s, 1)
		s.awaitRepairs(t, "a")
		s.pullsAs(t, version, disk)
	})
	t.Run("verify --repair on a last replica", func(t *testing.T) {
		s, disk := begin(t, "a")
		corrupt(t, s.store("a"), sample(t, disk, 1000))
		check(t, s.user, 9, "--region", "a", "--repair")
		upgrade(t, s, 1)
		for _, offset := range []int64{mib, 4 * mib, 5 * mib} {
			if len(holders(t, s.store("a"), sample(t, disk, offset))) == 0 {
				t.Fatalf("the intact data at offset %d was deleted", offset)
			}
		}
		// Another image brings only the chunk that was lost.
		s.ok(t, "publish", image(t, disk+".start", 1, seed), "g/other/1.0.0")
		healed(t, s, disk)
	})
}
