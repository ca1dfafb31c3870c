package scrub

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/transfer/serve/servetest"
)

// forgotten returns a repository with the data of a disk that the state does not have.
func forgotten(t *testing.T) (*harness, resource.StoredDisk) {
	r := newHarness(t)
	r.publish(1, servetest.Solid(servetest.Random(t), 256<<10), false)
	r.Do(&command.VersionDelete{Ref: controllertest.Version(1).Ref})
	d := r.Disks[1]
	return r, resource.StoredDisk{Upload: gallery.UploadID(disk(77)), Repository: r.Key, Content: gallery.ContentDisk, Size: d.Size, Root: d.Root}
}

func (r *harness) adoptDisk(stored resource.StoredDisk) (*gallery.Disk, error) {
	adopter := NewDiskAdopter(r.checker(1))
	defer r.Start(adopter.Run)()
	for {
		if got, err := adopter.AdoptDisk(r.T.Context(), stored); got.Waiting == "" {
			return r.Machine.View().Disk(gallery.DiskID(got.Disk)), err
		}
	}
}

func TestDiskIsAdoptedWithoutAWrite(t *testing.T) {
	r, stored := forgotten(t)
	before := r.keys("")
	for range 2 { // the second time as after a restart of the node
		got, err := r.adoptDisk(stored)
		r.Must(err)
		if want := r.Disks[1]; got.Root != want.Root || got.Table != want.Table || got.Stored != want.Stored || got.Data != want.Data {
			t.Fatalf("got %+v, want %+v", got, want.Result)
		}
		if want := r.Disks[1].Used; got.Used != want || want == 0 {
			t.Errorf("the disk uses %d bytes, and did %d when it was published", got.Used, want)
		}
	}
	if after := r.keys(""); !slices.Equal(before, after) || len(r.Machine.View().Disks()) != 1 {
		t.Errorf("the store had %q, and has %q", before, after)
	}
}

func TestAdoptionWaitsForTheFenceOfACollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stored := forgotten(t)
		claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(2), Lease: lease}).Value.(*gallery.Repository).Claim
		r.Do(&command.RepositoryFence{Repository: r.Key, Claim: claim.Epoch, For: 20 * time.Second})
		ended := make(chan error, 1)
		go func() {
			_, err := NewDiskAdopter(r.checker(1)).adopt(t.Context(), stored)
			ended <- err
		}()
		time.Sleep(10 * time.Second)
		r.Do(&command.RepositoryRelease{Repository: r.Key, Claim: claim.Epoch})
		r.Must(<-ended)
	})
}

func TestOnlyAnIntactDiskIsAdopted(t *testing.T) {
	for name, spoil := range map[string]func(*harness, *resource.StoredDisk){
		"corrupt data":  func(r *harness, _ *resource.StoredDisk) { r.Flip(r.keys("p/")[0]) },
		"lost data":     func(r *harness, _ *resource.StoredDisk) { r.drop(r.keys("p/")[0]) },
		"corrupt trees": func(r *harness, _ *resource.StoredDisk) { r.Flip(r.keys("m/")[0]) },
		"no record":     func(r *harness, _ *resource.StoredDisk) { r.drop(r.keys("v/")[0]) },
		"no index":      func(r *harness, _ *resource.StoredDisk) { r.Recover() },
		"another size":  func(_ *harness, d *resource.StoredDisk) { d.Size += 512 },
	} {
		t.Run(name, func(t *testing.T) {
			r, stored := forgotten(t)
			spoil(r, &stored)
			if _, err := r.adoptDisk(stored); !errors.Is(err, gallery.ErrVerification) || len(r.Machine.View().Disks()) > 0 {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestAdoptionFailsIfGarbageIsMarkedMeanwhile(t *testing.T) {
	r, stored := forgotten(t)
	adopter := NewDiskAdopter(r.checker(1))
	complete, err := adopter.readBack(t.Context(), stored)
	r.Must(err)
	r.Do(&command.RepositoryDoubt{Repository: r.Key}) // raises the repository's epoch, as a mark does
	if err := adopter.commit(t.Context(), stored, complete); !errors.Is(err, gallery.ErrStaleRepository) {
		t.Errorf("got %v", err)
	}
}
