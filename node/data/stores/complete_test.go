package stores_test

import (
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/node/controller/controllertest"
	"loggia/node/data/stores"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

type cluster struct {
	*controllertest.Cluster
	key   gallery.RepositoryKey
	disks int
}

func newCluster(t *testing.T, version uint32) *cluster {
	return &cluster{Cluster: controllertest.NewCluster(t, time.Now, 1, version)}
}

// upload commits a disk with n segments of a size.
func (c *cluster) upload(n int, size int64) error {
	c.disks++
	g := c.OpenUpload("a", 1<<20)
	c.key = g.Upload.Repository()
	own := make([]repository.SegmentRef, n)
	for i := range own {
		id := digest.Of(binary.AppendUvarint([]byte{byte(c.disks)}, uint64(i)))
		own[i] = repository.SegmentRef{Epoch: g.Upload.Claim.Epoch, ID: id, Size: size, Chunks: size / 47}
	}
	done := controllertest.Completion(g, controllertest.Disk(c.disks), own[0].ID)
	repos := stores.NewRepositoryCache(stores.CacheOptions{})
	defer repos.Close()
	return repos.CompleteAll(repository.Tidy{Own: own, Add: own}, func(add []gallery.Segment, _ []digest.Digest, more bool) error {
		done.Add, done.MoreSegments = add, more
		_, err := c.Report(c.T.Context(), done)
		if exists := c.View().Disk(done.Disk) != nil; err == nil && exists == more {
			c.T.Errorf("more segments follow: %v, and the disk exists: %v", more, exists)
		}
		return err
	})
}

func (c *cluster) problems() int {
	repos := stores.NewRepositoryCache(stores.CacheOptions{})
	defer repos.Close()
	return len(stores.IndexHealth{Region: "a", State: c.Machine, Repos: repos}.Problems())
}

func TestSegmentLimits(t *testing.T) {
	const warning = gallery.MaxLiveSegments / 5 * 4
	c := newCluster(t, feature.LargeIndexes)
	for _, step := range []struct {
		segments, problems int
		refused            bool
	}{{warning - 1, 0, false}, {1, 1, false}, {gallery.MaxLiveSegments - warning, 1, true}} {
		c.Must(c.upload(step.segments, index.MaxSegment))
		if err := stores.CheckSegments(c.Machine, c.key); errors.Is(err, gallery.ErrLimit) != step.refused || c.problems() != step.problems {
			t.Errorf("%d segments: %d problems, and a transfer gets %v", len(c.View().Repository(c.key).Segments), c.problems(), err)
		}
	}
	if err := c.upload(1, 1); !errors.Is(err, gallery.ErrLimit) {
		t.Errorf("one segment too many: %v", err)
	}
}

func TestReplicaCompletesWithItsLastSegments(t *testing.T) {
	c := newCluster(t, feature.LargeIndexes)
	c.AddDisk(1)
	c.Do(&command.VersionPut{Version: controllertest.Version(1, "a", "b")})
	r := c.Replica(1)
	g := c.Do(&command.ReplicaClaim{Replica: r.Key, Node: controllertest.Node(1), Lease: time.Minute}).Value.(*command.ReplicaGranted)
	disk := c.View().Disk(r.Key.Disk)
	for i, more := range []bool{true, false} {
		epoch := g.Replica.Claim.Epoch
		c.Do(&command.ReplicaComplete{Replica: r.Key, Epoch: epoch, RepositoryEpoch: g.RepositoryEpoch, Root: disk.Root, Table: disk.Table,
			Add: []gallery.Segment{{Epoch: epoch, ID: digest.Digest{1, byte(i)}}}, MoreSegments: more})
		if n := len(c.View().Repository(r.Repository()).Segments); n != i+1 || c.Replica(1).Whole() == more {
			t.Errorf("more segments follow: %v; %d are live, and the replica is %s", more, n, c.Replica(1).State)
		}
	}
}
