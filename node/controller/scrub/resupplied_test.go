package scrub

import (
	"context"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/node/data/stores"
	"loggia/transfer/chunk"
	"loggia/transfer/serve/servetest"
)

// openUploadFor opens an upload for a version of the cluster's image.
func (r *harness) openUploadFor(version string, size int64) *command.UploadGranted {
	r.T.Helper()
	target := "/subscriptions/" + string(controllertest.Subscription) + "/resourceGroups/" + string(gallery.DefaultGroup) +
		"/providers/Microsoft.Compute/galleries/G/images/i/versions/" + version
	return r.Do(&command.UploadOpen{ID: "00000055-0000-4000-8000-000000000001", Domain: r.Key.Domain, Region: "b", Store: r.Key.Store,
		Node: node(1), Content: gallery.ContentDisk, Size: size, Lease: lease, Life: 30 * 24 * time.Hour, Target: target,
	}).Value.(*command.UploadGranted)
}

// A repair takes the trees from the packs of an upload that is not complete yet. The damage below them is still unknown.
func TestARepairDuringTheUploadLeavesNoUnknownDamage(t *testing.T) {
	r, d := alone(t)
	c := r.checker(1)
	c.o.Period = 0
	data := r.keys("p/")[0]
	r.Flip(data)
	r.Flip(r.keys("m/")[0])
	r.dropCache()
	r.Do(&command.ReplicaDamaged{Replica: r.Replica(1).Key, Store: r.Key.Store})
	r.mustStep(c)
	r.wantDamaged(1)

	r.Epoch, r.Live = r.openUploadFor("0.0.1", d.Size()).Upload.Claim.Epoch-1, nil
	r.Region.Publish(d, servetest.Params())
	for range 2 {
		if r.Replica(1).Damaged() {
			r.mustStep(c)
		}
	}
	r.wantHealthy(1)
	if r.listed(data) {
		t.Error("the index still lists the corrupt data pack")
	}
}

// beforeGather calls a function before the first request for chunks.
type beforeGather struct {
	*harness
	do func()
}

func (s *beforeGather) Gather(ctx context.Context, d *gallery.Disk, but gallery.RepositoryKey, ids []chunk.ID, use func(chunk.ID, []byte) error) error {
	if s.do != nil {
		s.do()
		s.do = nil
	}
	return s.harness.Gather(ctx, d, but, ids, use)
}

// A pass that began before the upload has read only the reported pack. An upload for another version must not delay the repair.
func TestAnUploadThatBeginsDuringAPass(t *testing.T) {
	for version, waits := range map[string]bool{"0.0.1": true, "0.0.2": false} {
		t.Run(version, func(t *testing.T) {
			r, d := newHarness(t), servetest.Solid(servetest.Random(t), 2<<20)
			r.publish(1, d, true)
			c := r.checker(1)
			c.o.Period = 0
			c.o.Sources = &beforeGather{r, func() { r.openUploadFor(version, d.Size()) }}
			data := r.keys("p/")[0]
			r.Flip(data)
			object, err := r.Repo.Keys.Parse(data)
			r.Must(err)
			r.Must(stores.RequestRepair(t.Context(), r.Machine, r, r.Key, []chunk.ID{object.ID}))
			r.mustStep(c)
			if waits {
				r.wantDamaged(1)
				if got := r.mustStep(c); got.ReadBytes < d.Size() {
					t.Errorf("the next pass read %d bytes of a disk of %d", got.ReadBytes, d.Size())
				}
			}
			r.wantHealthy(1)
		})
	}
}
