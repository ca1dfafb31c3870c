package pages

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/nodetest"
	"loggia/testing/harness/memservice"
	"loggia/testing/harness/seeded"
)

func TestUploadFile(t *testing.T) {
	const pages = 400
	c := memservice.New(t)
	s := &Store{Dir: t.TempDir(), Self: c.Machine.View().Nodes("north")[0].ID, Region: "north", State: c.Machine, Clock: steady.System{},
		Reads: nodetest.Barrier(nil), Policy: allowAll{}}
	ref := gallery.SnapshotRef{Name: "d", Kind: gallery.ManagedDisk,
		GroupRef: gallery.GroupRef{Subscription: memservice.Subscription, Group: gallery.DefaultGroup}}
	row := gallery.Snapshot{Ref: ref, Tenant: memservice.Tenant, Location: "north", UniqueID: uuid.NewString(),
		Staging: &gallery.Staging{Size: (pages - 1) * 512, Upload: true}}
	access := gallery.AccessID(uuid.NewString())
	c.Apply(&command.SnapshotPut{Snapshot: row})
	c.Apply(&command.SnapshotGrant{Ref: ref, Access: access, Life: time.Hour, WriteTo: s.Self})
	route, err := s.Route(t.Context(), ref, access)
	c.Must(nil, err)
	other := &Store{Self: c.Machine.View().Nodes("south")[0].ID, Region: "south", State: s.State, Policy: allowAll{}, Clock: steady.System{}, Reads: s.Reads}
	if r, err := other.Route(t.Context(), ref, access); err != nil || r.Upload != nil || len(r.Nodes) != 1 || r.Nodes[0] != s.Self {
		t.Errorf("another node must forward to the one with the pages: %+v, %v", r, err)
	}
	if _, err := s.Route(t.Context(), ref, gallery.AccessID(uuid.NewString())); !errors.Is(err, gallery.ErrNotFound) {
		t.Errorf("an unknown grant: %v", err)
	}

	want, random := make([]byte, pages*512), rand.New(rand.NewPCG(seeded.Seed(t), 0))
	for range 30 {
		first := random.Int64N(pages)
		data := bytes.Repeat([]byte{byte(random.IntN(3))}, 512*int(1+random.Int64N(pages-first)))
		copy(want[first*512:], data)
		c.Must(nil, route.Upload.Write(first*512, data))
	}
	listed := make([]byte, len(want))
	c.Must(nil, route.Upload.Extents(0, pages*512, func(offset, length int64) error {
		copy(listed[offset:], want[offset:offset+length])
		return nil
	}))
	if !bytes.Equal(listed, want) {
		t.Error("the extents omit data")
	}
	lock := gallery.Lock{Scope: ref.GroupRef.Scope(), Name: "ro", Level: gallery.LockReadOnly}
	c.Apply(&command.LockPut{Lock: lock})
	if err := route.Upload.Write(0, bytes.Repeat([]byte{9}, 512)); !errors.Is(err, gallery.ErrLocked) {
		t.Errorf("a write under a ReadOnly lock: %v", err)
	}
	c.Apply(&command.LockDelete{Scope: lock.Scope, Name: lock.Name})
	c.Apply(&command.SnapshotRevoke{Ref: ref})
	if err := route.Upload.Clear(0, pages*512); !errors.Is(err, gallery.ErrNotFound) {
		t.Errorf("a request that was admitted before the revocation: %v", err)
	}
	c.Must(nil, s.sweep(t.Context()))
	if got, err := os.ReadFile(s.path(&row)); !bytes.Equal(got, want) {
		t.Errorf("the file differs from what was written (%v)", err)
	}
	c.Apply(&command.SnapshotDelete{Ref: ref})
	c.Must(nil, s.sweep(t.Context()))
	if _, err := os.Stat(s.path(&row)); !os.IsNotExist(err) {
		t.Errorf("the file of a deleted disk remains (%v)", err)
	}
}

type allowAll struct{}

func (allowAll) SASCreatorAllowed(*gallery.Snapshot, gallery.AccessID) bool { return true }
func (allowAll) AuthorizeSAS(context.Context, *gallery.Snapshot) error      { return nil }
