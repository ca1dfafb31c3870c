package machine_test

import (
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

func TestOnlyADamagedVersionTakesAnotherUpload(t *testing.T) {
	for _, clusterVersion := range []uint32{feature.CuringUploads - 1, feature.CuringUploads} {
		r, v := harnessWithVersion(t, clusterVersion)
		disk := r.m.View().Disk(v.Disks[0].Disk)
		open := openFor(7, debianVersions+v.Ref.Version.String())
		open.Size = disk.Size
		r.refuse(gallery.ErrPrecondition, open)

		replica := r.m.View().ReplicasOfDisk(disk.ID)[0]
		r.do(&command.ReplicaDamaged{Replica: replica.Key, Store: replica.Store})
		if clusterVersion < feature.CuringUploads {
			r.refuse(gallery.ErrPrecondition, open)
			continue
		}
		otherSize, otherDomain := *open, *open
		otherSize.Size += 512
		otherDomain.Domain = gallery.EncryptedDomain(tenant, id[string](9, 1))
		r.refuse(gallery.ErrPrecondition, &otherSize)
		r.refuse(gallery.ErrPrecondition, &otherDomain)
		r.do(open)
	}
}

func TestUploadRevivesALostDisk(t *testing.T) {
	for _, clusterVersion := range []uint32{feature.RevivingUploads - 1, feature.RevivingUploads} {
		r := newHarness(t)
		r.bootstrapAt(clusterVersion, "a", "b", "c")
		lost := r.publish(1, 3)
		r.do(&command.VersionPut{Version: version(1, lost, "c", "c", "b")})
		r.do(&command.RegionRemove{Region: "c", Lost: true})
		waiting := r.m.View().ReplicasOfDisk(lost)[0].Key
		target := debianVersions + versionRef(1).Version.String()
		if clusterVersion < feature.RevivingUploads {
			r.refuse(gallery.ErrPrecondition, openFor(7, target))
			continue
		}
		upload := func(n int, open *command.UploadOpen, content int) {
			g := r.do(open).Value.(*command.UploadGranted)
			r.do(&command.UploadComplete{
				ID:              open.ID,
				Epoch:           g.Upload.Claim.Epoch,
				RepositoryEpoch: g.RepositoryEpoch,
				Disk:            disk(n),
				Root:            root(content),
				Table:           root(n),
				Add:             []gallery.Segment{segment(g.Upload.Claim.Epoch, n)},
			})
			r.do(&command.UploadAbandon{ID: open.ID})
		}

		// Other content revives nothing, and neither does a target in a resource group that does not have the gallery.
		upload(5, openFor(5, target), 5)
		elsewhere := openFor(6, target)
		elsewhere.Target = strings.Replace(elsewhere.Target, "/"+gallery.DefaultGroup+"/", "/other/", 1)
		upload(6, elsewhere, 1)
		if got := r.m.View().ReplicasOfDisk(lost); len(got) != 1 || got[0].Reason != gallery.ReasonNoSource {
			t.Fatalf("the lost disk has the replicas %+v", got)
		}

		// The upload's region is no target, so its replica only stays until region b has the disk.
		outdated := r.claim(waiting, 2)
		upload(7, openFor(7, target), 1)
		uploaded := key(lost, "a", waiting.Slot)
		if r.state(uploaded) != gallery.ReplicaRetiring || r.m.View().Disk(lost).Table != root(7) {
			t.Fatalf("the replica is %q, and the disk is %+v", r.state(uploaded), r.m.View().Disk(lost))
		}
		r.refuse(gallery.ErrStaleClaim, &command.ReplicaComplete{Replica: waiting, Epoch: outdated.Replica.Claim.Epoch, Root: root(1), Table: root(1)})
		r.refuse(gallery.ErrPrecondition, openFor(8, target))

		g := r.claim(waiting, 2)
		r.do(&command.ReplicaComplete{Replica: waiting, Epoch: g.Replica.Claim.Epoch, RepositoryEpoch: g.RepositoryEpoch, Root: root(1), Table: root(7)})
		if r.state(uploaded) != "" || r.state(waiting) != gallery.ReplicaCompleted {
			t.Errorf("the replicas are %q and %q", r.state(uploaded), r.state(waiting))
		}
	}
}
