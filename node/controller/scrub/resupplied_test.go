package scrub

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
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

// An interrupted upload stays open for days. It must not make each retry read the whole disk.
func TestAnOpenUploadDoesNotDelayARetry(t *testing.T) {
	r, d := alone(t)
	c := r.checker(1)
	c.o.Period = 0
	restore := r.hide(r.keys("m/")[0])
	r.dropCache()
	r.Do(&command.ReplicaDamaged{Replica: r.Replica(1).Key, Store: r.Key.Store})
	r.mustStep(c)
	r.wantDamaged(1)

	r.openUploadFor("0.0.1", d.Size())
	restore()
	if got := r.mustStep(c); got.ReadBytes >= d.Size() {
		t.Errorf("the retry read %d bytes of a disk of %d", got.ReadBytes, d.Size())
	}
	r.wantHealthy(1)
}
