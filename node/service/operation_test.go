package service_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

// Cluster version 10 hashes the message, so it must store the text that its release stored.
func TestTimedOutOperationShowsTheCurrentMessage(t *testing.T) {
	const shown = "the data did not arrive within 24h0m0s"
	for version, stored := range map[uint32]string{10: "after 24h0m0s its bytes are not here", 11: shown} {
		c := memservice.NewAt(t, version)
		id := gallery.OperationID(uuid.NewString())
		start := &gallery.OperationStart{ID: id, Subscription: memservice.Subscription, Location: "north",
			Kind: gallery.OperationCreate, Resource: memservice.Subscription.Scope()}
		ref := gallery.SnapshotRef{GroupRef: gallery.GroupRef{Subscription: memservice.Subscription, Group: gallery.DefaultGroup}, Name: "s"}
		result, err := c.Propose(c.Operator, command.Header{Time: time.Now(), Operation: start}, &command.SnapshotPut{
			Snapshot: gallery.Snapshot{Ref: ref, Tenant: memservice.Tenant, Location: "north", Disk: c.UploadDisk("south")}})
		c.Must(nil, err)
		c.Must(nil, result.Failure())
		c.Must(c.Propose(c.Operator, command.Header{Time: time.Now().Add(gallery.OperationLife + time.Minute)}, &command.ExpireOperations{}))

		if got := c.Machine.View().Operation(id).Message; got != stored {
			t.Errorf("version %d stores %q, want %q", version, got, stored)
		}
		if op, err := c.Resources.Operation(c.Operator, memservice.Subscription, id); err != nil || op.Message != shown {
			t.Errorf("version %d shows %q, %v; want %q", version, op.Message, err, shown)
		}
	}
}
