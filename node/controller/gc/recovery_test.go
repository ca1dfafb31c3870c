package gc

import (
	"testing"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/controllertest"
	"loggia/testing/harness/faults"
	"loggia/transfer/serve/servetest"
)

func TestCollectsABucketThatRejectsEveryWrite(t *testing.T) {
	r := newHarness(t)
	random := servetest.Random(t)
	r.Publish(1, servetest.NewDisk(random, 2<<20))
	garbage, _ := r.Objects("p/")
	r.Publish(2, servetest.NewDisk(random, 2<<20))
	r.Remove(1)
	r.Faults.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrFull})

	r.step()
	if row := r.Row(); !row.Condemned.Inline() || !row.Unsure {
		t.Fatalf("writers may rely on packs that are marked for deletion: %+v", row)
	}
	r.step()
	r.freed(garbage)
	r.check()
}

func TestSoftDeletedVersionWithoutDataAfterARestore(t *testing.T) {
	r := newHarness(t)
	random := servetest.Random(t)
	r.Publish(1, servetest.NewDisk(random, 2<<20))
	purged := r.Row().Segments[0].ID
	claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: controllertest.Node(1), Lease: controllertest.Lease}).Value.(*gallery.Repository).Claim.Epoch
	r.Do(&command.RepositoryCompact{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim, Remove: []digest.Digest{purged}})
	r.Publish(2, servetest.NewDisk(random, 2<<20))
	g := *r.Machine.View().Gallery(controllertest.Image.GalleryRef)
	g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
	r.Do(&command.GalleryPut{Gallery: g})
	r.Remove(1)
	r.Do(&command.VersionDelete{Ref: controllertest.Version(2).Ref})
	if r.Machine.View().DeletedVersion(controllertest.Version(1).Ref) == nil {
		t.Fatal("the version is not soft-deleted")
	}

	r.Recover()
	r.Do(&command.RepositoryCompact{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim, Sure: true})
	r.Do(&command.ClusterSetCollection{})
	r.step()
	r.step()
	if last := r.Row().Last; last.State != gallery.CollectionDone {
		t.Errorf("the run did not finish: %+v", last)
	}
	r.check() // the intact soft-deleted version is kept
}
