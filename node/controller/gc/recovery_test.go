package gc

import (
	"testing"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/testing/harness/faults"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

func TestCollectsABucketThatRejectsEveryWrite(t *testing.T) {
	r := newRig(t)
	random := servetest.Random(t)
	r.publish(1, servetest.NewDisk(random, 2<<20))
	garbage, _ := r.stored("p/")
	r.publish(2, servetest.NewDisk(random, 2<<20))
	r.remove(1)
	r.store.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrFull})

	r.step()
	if row := r.row(); !row.Condemned.Inline() || !row.Unsure {
		t.Fatalf("writers may rely on packs that are marked for deletion: %+v", row)
	}
	r.step()
	r.freed(garbage)
	r.check()
}

func TestSoftDeletedVersionWithoutDataAfterARestore(t *testing.T) {
	r := newRig(t)
	random := servetest.Random(t)
	r.publish(1, servetest.NewDisk(random, 2<<20))
	purged := r.row().Segments[0].ID
	claim := r.do(&command.RepositoryClaim{Repository: r.key, Node: self, Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
	r.do(&command.RepositoryCompact{Repository: r.key, Epoch: r.row().Epoch, Claim: claim, Remove: []digest.Digest{purged}})
	r.publish(2, servetest.NewDisk(random, 2<<20))
	g := *r.m.View().Gallery(r.version(1).GalleryRef)
	g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
	r.do(&command.GalleryPut{Gallery: g})
	r.remove(1)
	r.do(&command.VersionDelete{Ref: r.version(2)})
	if r.m.View().DeletedVersion(r.version(1)) == nil {
		t.Fatal("the version is not soft-deleted")
	}

	r.do(&command.ClusterSetGeneration{Generation: 2})
	r.must(repository.WriteIdentity(t.Context(), r.store,
		repository.Identity{Cluster: string(cluster), Generation: 2, Region: "a", Store: string(home)}))
	r.do(&command.RepositoryCompact{Repository: r.key, Epoch: r.row().Epoch, Claim: claim, Sure: true})
	r.do(&command.ClusterSetCollection{})
	r.step()
	r.step()
	if last := r.row().Last; last.State != gallery.CollectionDone {
		t.Errorf("the run did not finish: %+v", last)
	}
	r.check() // the intact soft-deleted version is kept
}
