package service

import (
	"errors"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
)

func TestStoreStaysWhileTheRemainingReplicaIsDamaged(t *testing.T) {
	c := controllertest.NewCluster(t, time.Now, 1, command.CurrentVersion)
	for n, region := range []gallery.RegionName{"a", "b"} {
		c.Do(controllertest.Completion(c.OpenUpload(region, 1<<30), controllertest.Disk(n), [32]byte{1}))
		c.Do(&command.VersionPut{Version: controllertest.Version(n, region)})
	}
	c.Do(&command.VersionDelete{Ref: controllertest.Version(1, "b").Ref}) // its copy passes to the twin in a
	remaining := c.Machine.View().ReplicasOfDisk(controllertest.Disk(0))[0]
	c.Do(&command.ReplicaReadBack{Replica: remaining.Key, Store: remaining.Store, Began: c.Machine.View().Index()})
	remove := func(r v1.StoreRemoval) error {
		return checkStoreRemoval(c.Machine.View(), c.Machine.View().Stores("b")[0], r)
	}
	c.Must(remove(v1.StoreRemoval{}))

	c.Do(&command.ReplicaDamaged{Replica: remaining.Key, Store: remaining.Store})
	if err := remove(v1.StoreRemoval{}); !errors.Is(err, gallery.ErrInUse) {
		t.Errorf("got %v, want ErrInUse", err)
	}
	c.Must(remove(v1.StoreRemoval{Lost: true}))
}

// The copy that a store keeps for a read-back is readable data too.
func TestReadableStoreWithAKeptCopyIsNotLost(t *testing.T) {
	c := controllertest.NewCluster(t, time.Now, 1, command.CurrentVersion)
	for n, region := range []gallery.RegionName{"a", "b"} {
		c.Do(controllertest.Completion(c.OpenUpload(region, 1<<30), controllertest.Disk(n), [32]byte{1}))
		c.Do(&command.VersionPut{Version: controllertest.Version(n, region)})
	}
	c.Do(&command.VersionDelete{Ref: controllertest.Version(1, "b").Ref}) // its copy passes to the twin in a
	remove := func(r v1.StoreRemoval) error {
		return checkStoreRemoval(c.Machine.View(), c.Machine.View().Stores("b")[0], r)
	}
	if err := remove(v1.StoreRemoval{Lost: true}); !errors.Is(err, gallery.ErrInUse) {
		t.Errorf("got %v, want ErrInUse", err)
	}
	c.Must(remove(v1.StoreRemoval{Lost: true, Force: true}))

	c.Do(&command.StoreSetState{ID: c.Machine.View().Stores("b")[0].ID, State: gallery.StoreUnavailable})
	c.Must(remove(v1.StoreRemoval{Lost: true}))
}
