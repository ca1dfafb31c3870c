package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/cmd/loggia/workflow/retarget"
	"loggia/gallery"
	"loggia/testing/harness/faults"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
)

// withSmallSite runs a test in which the store of region b can take usable bytes. 0 stands for an unknown capacity.
func withSmallSite(t *testing.T, usable int64, names []string, test func(c *deltaCluster)) {
	const reserve = 1 << 20
	if usable > 0 {
		usable += reserve
	}
	synctest.Test(t, func(t *testing.T) {
		small := func(m *machine, r *region) {
			m.conf.Stores[0].Reserve = reserve
			if m.name == "b1" {
				r.store = faults.New(memory.New(time.Now, usable))
			}
		}
		c := &deltaCluster{cluster: foundWith(t, 1, small, names...), rand: rand.New(rand.NewPCG(1, 1))}
		c.prepare()
		c.cl = c.client("a")
		defer c.cl.Close()
		test(c)
	})
}

func (c *deltaCluster) addStoreToB(size int64) {
	m := c.nodes[1]
	c.stop(m)
	second := m.conf.Stores[0]
	second.Name, second.Path = "second", "/second"
	m.conf.Stores, c.regions["b"].second = append(m.conf.Stores, second), memory.New(time.Now, size)
	c.start(m)
	c.ready(m)
}

func (c *deltaCluster) planForB(replicas int) *retarget.Plan {
	plan, err := retarget.Read(c.t.Context(), c.cl, retarget.Request{Gallery: "g", Target: v1.TargetRegion{Name: "b", ReplicaCount: replicas}})
	c.check(err)
	return plan
}

func (c *deltaCluster) awaitStoreOfB(limit time.Duration, state string) {
	c.t.Helper()
	c.await(limit, "the store is not "+state, func() error {
		s, err := c.cl.Store(c.t.Context(), "b", "main")
		if s.State != state {
			return errors.Join(err, fmt.Errorf("%+v", s))
		}
		return nil
	})
}

func TestSiteRefusesOnlyWhatDoesNotFit(t *testing.T) {
	withSmallSite(t, 4<<20, []string{"a1", "b1"}, func(c *deltaCluster) {
		ctx := c.t.Context()
		c.check(c.regions["b"].store.Put(ctx, "ballast", make([]byte, 5<<19)))
		<-time.After(30 * time.Second)
		large := c.begin(c.newDisk(2), "a")
		plan := c.planForB(1)
		c.check(plan.Estimate(ctx, func(int) {}))
		if !plan.Total.NoSpace || len(plan.Warnings) != 1 {
			c.t.Errorf("the dry run does not warn once: %+v, %+v", plan.Total, plan.Warnings)
		}

		c.backfillB(large)
		<-time.After(2 * time.Minute)
		if r := c.replica(large, "b"); r.Reason != "StoreFull" || r.Sent > 0 || r.Attempts != 1 || !strings.Contains(r.LastError, "needs 2") {
			c.t.Errorf("want one attempt that sends nothing: %+v", r)
		}
		base := c.newDisk(1)
		c.publish(base, "a", "b")
		c.publish(slices.Concat(base, c.smallDisk()), "a", "b") // fits only because of the shared data

		c.check(c.regions["b"].store.Delete(ctx, "ballast"))
		c.awaitReplica(30*time.Second, large, "b", "Completed", "")
		next := c.begin(c.newDisk(1), "a", "b")
		c.awaitReplica(time.Minute, next, "b", "Failed", "StoreFull")
		c.addStoreToB(1 << 30)
		c.finish(next)
	})
}

// The upload outgrows the shared store, and ends in one that only the first node of the region has.
func TestSiteUploadLeavesAFullStoreAndStaysReadable(t *testing.T) {
	withSmallSite(t, 1<<20, []string{"a1", "b1", "b2"}, func(c *deltaCluster) {
		ctx := c.t.Context()
		data := c.newDisk(2)
		request := v1.UploadRequest{ID: uuid.NewString(), Size: int64(len(data))}
		same := func(context.Context, bool) (v1.UploadRequest, error) { return request, nil }
		e := &entry{name: "2.0.0", disk: data}
		options := publish.Options{Pool: buffer.New(32 << 20), Workers: 1, TempDir: c.dir}
		first, second := c.clientOf("b", c.nodes[1]), c.clientOf("b", c.nodes[2])
		defer first.Close()
		defer second.Close()
		if _, _, err := first.PublishDisk(ctx, same, e.disk, options, nil); !errors.Is(err, gallery.ErrLimit) {
			c.t.Fatalf("an upload into the only store, which is too small: %v", err)
		}

		c.addStoreToB(1 << 30)
		u, _, err := first.PublishDisk(ctx, same, e.disk, options, nil)
		c.check(err)
		v := v1.Version{Gallery: "g", Image: "i", Name: e.name, Location: "b", Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}}
		_, err = first.PutVersion(ctx, v, client.Precondition{})
		c.check(err)
		c.await(time.Minute, "a pull through the node without the store", func() error { return c.same(ctx, second, e) })

		for cl, want := range map[*client.Client]int{first: 1, second: 0} {
			estimate, err := cl.Estimate(ctx, "g", "i", "2.0.1", v1.EstimateRequest{Location: "b"})
			c.check(err)
			if got := estimate.Regions[0].Bases; len(got) != want {
				c.t.Errorf("a dry run counts the bases %q, want %d", got, want)
			}
		}
	})
}

// The added store has more free space than the first, but too little for the base and the new data together.
func TestSiteUploadStaysBesideItsBase(t *testing.T) {
	withSmallSite(t, 4<<20, []string{"a1", "b1"}, func(c *deltaCluster) {
		base := c.newDisk(3)
		c.publish(base, "b")
		c.addStoreToB(4 << 20)
		cl := c.client("b")
		defer cl.Close()
		upload := func(added []byte) error {
			data := slices.Concat(base, added)
			request := v1.UploadRequest{ID: uuid.NewString(), Size: int64(len(data)), Base: []string{"g/i/1.0.1"}}
			same := func(context.Context, bool) (v1.UploadRequest, error) { return request, nil }
			options := publish.Options{Pool: buffer.New(32 << 20), Workers: 1, TempDir: c.dir}
			_, _, err := cl.PublishDisk(c.t.Context(), same, (&entry{disk: data}).disk, options, nil)
			return err
		}
		c.check(upload(c.smallDisk()))
		if err := upload(c.newDisk(1)); !errors.Is(err, gallery.ErrLimit) {
			c.t.Errorf("an upload that fits nowhere: %v", err)
		}
		if s, err := cl.Store(c.t.Context(), "b", "second"); err != nil || s.Replicas+s.Uploads > 0 {
			c.t.Errorf("an upload went to the second store: %+v, %v", s, err)
		}
	})
}

// The second store holds the disk's data, but neither its virtual size nor that of an interrupted upload.
func TestSiteSparseUploadLeavesAFullStore(t *testing.T) {
	withSmallSite(t, 1<<20, []string{"a1", "b1"}, func(c *deltaCluster) {
		ctx := c.t.Context()
		c.publish(c.smallDisk(), "b")
		c.addStoreToB(5 << 20)
		cl := c.client("b")
		defer cl.Close()
		_, err := cl.OpenUpload(ctx, v1.UploadRequest{ID: uuid.NewString(), Size: 1 << 30, Base: []string{}})
		c.check(err)
		e := &entry{disk: slices.Concat(c.newDisk(2), make([]byte, 6<<20))}
		request := v1.UploadRequest{ID: uuid.NewString(), Size: e.disk.Size(), Base: []string{"g/i/1.0.1"}}
		same := func(context.Context, bool) (v1.UploadRequest, error) { return request, nil }
		options := publish.Options{Pool: buffer.New(32 << 20), Workers: 1, TempDir: c.dir}
		_, _, err = cl.PublishDisk(ctx, same, e.disk, options, nil)
		c.check(err)
	})
}

// The second store is larger than what the first has received when it fills, but is not known to hold the disk.
func TestSiteOversizedUploadFillsOnlyOneStore(t *testing.T) {
	for _, capacity := range []int64{5 << 20, 0} {
		withSmallSite(t, 1<<20, []string{"a1", "b1"}, func(c *deltaCluster) {
			c.publish(c.smallDisk(), "b")
			c.addStoreToB(capacity)
			cl := c.client("b")
			defer cl.Close()
			e := &entry{disk: slices.Concat(c.newDisk(5), make([]byte, 3<<20))}
			request := v1.UploadRequest{ID: uuid.NewString(), Size: e.disk.Size(), Base: []string{"g/i/1.0.1"}}
			same := func(context.Context, bool) (v1.UploadRequest, error) { return request, nil }
			options := publish.Options{Pool: buffer.New(32 << 20), Workers: 1, TempDir: c.dir}
			for attempt := range 2 {
				_, _, err := cl.PublishDisk(c.t.Context(), same, e.disk, options, nil)
				if capacity == 0 && attempt == 1 { // like the next build, a repetition tries a store of unknown size
					c.check(err)
					return
				}
				if !errors.Is(err, gallery.ErrLimit) || !strings.Contains(err.Error(), "no other store is known") {
					c.t.Fatalf("got %v", err)
				}
			}
			if s, err := cl.Store(c.t.Context(), "b", "second"); err != nil || s.Replicas+s.Uploads > 0 {
				c.t.Errorf("the upload went to the second store: %+v, %v", s, err)
			}
			c.publish(c.newDisk(2), "b")
		})
	}
}

func TestSiteSecondReplicaWaitsForASeparateStore(t *testing.T) {
	withSmallSite(t, 64<<20, []string{"a1", "b1"}, func(c *deltaCluster) {
		ctx := c.t.Context()
		c.addStoreToB(3 << 19)
		e := c.publish(c.newDisk(1), "b")
		patch := v1.VersionPatch{TargetRegions: &[]v1.TargetRegion{{Name: "b", ReplicaCount: 2}}}
		_, err := c.cl.PatchVersion(ctx, "g", "i", e.name, patch, client.Precondition{})
		c.check(err)
		<-time.After(time.Minute)
		s, err := c.cl.VersionStatus(ctx, "g", "i", e.name)
		c.check(err)
		if r := s.Regions[0].Replicas[1]; r.Store != "second" || r.Reason != "StoreFull" || !strings.Contains(r.LastError, "needs") {
			c.t.Errorf("the second replica is %+v", r)
		}
	})
}

func TestSiteIsNotOverfilledByTwoTransfers(t *testing.T) {
	for _, names := range [][]string{{"a1", "b1", "c1"}, {"a1", "b1", "b2", "c1"}} {
		withSmallSite(t, 3<<19, names, func(c *deltaCluster) {
			c.slowLinkToB("a")
			first, second := c.begin(c.newDisk(1), "a"), c.begin(c.newDisk(1), "c")
			c.awaitReplica(5*time.Second, c.backfillB(first), "b", "Replicating", "")
			c.awaitWait(10*time.Second, c.backfillB(second), "other transfers need the store's free space")
			c.finish(first)
			c.awaitReplica(time.Minute, second, "b", "Failed", "StoreFull")
			c.awaitStoreOfB(0, "ok")
		})
	}
}

func TestSitePauseSurvivesARestartAndKeepsData(t *testing.T) {
	withSmallSite(t, 0, []string{"a1", "b1", "c1"}, func(c *deltaCluster) {
		c.slowLinkToB("a")
		running := c.begin(c.newDisk(2), "a", "b")
		<-time.After(25 * time.Second)
		_, err := c.cl.PauseRegion(c.t.Context(), "b")
		c.check(err)
		later := c.begin(c.smallDisk(), "a", "b")
		c.awaitProblem(true, "pause", "b")
		<-time.After(2 * time.Second)
		c.stop(c.nodes[1])
		c.start(c.nodes[1])
		c.ready(c.nodes[1])
		c.publish(c.smallDisk(), "b", "a")
		<-time.After(time.Minute)
		c.awaitWait(0, running, "the whole region is paused")
		c.awaitWait(0, later, "the whole region is paused")

		_, err = c.cl.ResumeRegion(c.t.Context(), "b")
		c.check(err)
		c.finish(later)
		if r := c.replica(c.finish(running), "b"); r.Have == 0 {
			c.t.Errorf("the pause lost the transferred data: %+v", r)
		}
	})
}

func TestSiteFillsBesideOtherChangesAndSpreads(t *testing.T) {
	withSmallSite(t, 1<<30, []string{"a1", "b1", "c1"}, func(c *deltaCluster) {
		ctx := c.t.Context()
		changed, deleted := c.begin(c.smallDisk(), "a"), c.begin(c.smallDisk(), "a")
		plan := c.planForB(2)
		patch := v1.VersionPatch{TargetRegions: &[]v1.TargetRegion{{Name: "a"}, {Name: "c"}}}
		_, err := c.cl.PatchVersion(ctx, "g", "i", changed.name, patch, client.Precondition{})
		c.check(errors.Join(err, c.cl.DeleteVersion(ctx, "g", "i", deleted.name, client.Precondition{})))
		c.check(errors.Join(plan.Apply(ctx, func(int) {}), plan.Err()))
		changed.targets = []string{"a", "b", "c"}
		c.finish(changed)
		<-time.After(10 * time.Second)

		c.addStoreToB(1 << 30)
		c.net.Cut(c.nodes[1].ip, c.nodes[2].ip)
		_, err = c.cl.StartSpread(ctx, "b")
		c.check(err)
		c.await(2*time.Minute, "the spread", func() error {
			s, err := c.cl.Spread(ctx, "b")
			if len(s.Planned)+len(s.Moving)+s.Kept > 0 {
				return fmt.Errorf("%+v", s)
			}
			return err
		})
		if s, err := c.cl.Store(ctx, "b", "second"); err != nil || s.Replicas != 1 {
			c.t.Errorf("the added store: %+v, %v", s, err)
		}
		c.net.HealAll()
		c.finish(changed)
	})
}

func TestSiteStoreIsFullOnlyIfNoNodeCanWrite(t *testing.T) {
	withSmallSite(t, 1<<30, []string{"a1", "b1", "b2", "c1"}, func(c *deltaCluster) {
		readOnly, healthy := c.nodes[1], c.nodes[2]
		denied := faults.Rule{Op: faults.Put, Err: blobstore.ErrForbidden}
		readOnly.life.Add(denied)
		cl := c.client("b")
		defer cl.Close()
		uploader := &person{c: c.cluster, region: "b", r: c.rand, book: &book{}, serial: 100, targets: []string{"b"}}
		c.note("a publish through that node: %v", uploader.publish(c.t.Context(), cl))
		if p := c.awaitProblem(true, "store-writes", "b/main"); !strings.Contains(p.Detail, readOnly.conf.Advertise) {
			c.t.Errorf("the problem does not name the node: %+v", p)
		}
		for range 3 {
			<-time.After(23 * time.Second)
			c.awaitStoreOfB(0, "ok")
			c.awaitReplica(5*time.Second, c.begin(c.smallDisk(), "a", "b"), "b", "Completed", "")
		}

		healthy.life.Add(denied)
		e := c.begin(c.smallDisk(), "a", "b")
		c.awaitStoreOfB(time.Minute, "full")
		<-time.After(time.Minute)
		c.awaitStoreOfB(0, "full")
		readOnly.life.Heal()
		c.finish(e)
		c.awaitStoreOfB(time.Minute, "ok")
	})
}
