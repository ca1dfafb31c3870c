//go:build full

package simulation

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/blobstore"
	"loggia/testing/harness/faults"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

type objectFault func(s *rot, region string, i blobstore.Info)

func corruptObject(s *rot, region string, i blobstore.Info) {
	store := s.o.stores[strings.Index("abc", region)]
	var data []byte
	s.o.locked(func() { data = store.stored(i.Key) })
	data[20]++ // within the first frame
	s.require(store.Store.Put(s.t.Context(), i.Key, data))
}

func unreadableObject(s *rot, region string, i blobstore.Info) {
	s.regions[region].store.Add(faults.Rule{Op: faults.Get, Prefix: i.Key, Err: blobstore.ErrUnavailable})
}

// spoilAll applies a fault to each object of one kind in a region's store.
func (s *rot) spoilAll(region, kind string, spoil objectFault) {
	spoiled := 0
	s.require(s.regions[region].store.Unwrap().List(s.t.Context(), "", "", func(i blobstore.Info) error {
		if kindOf(i.Key) == kind {
			spoil(s, region, i)
			spoiled++
		}
		return nil
	}))
	if spoiled == 0 {
		s.t.Fatalf("the store has no object of kind %s", kind)
	}
}

// A node is killed during a transfer, and the store then spoils an object that the transfer has left. No index lists that
// object, so no scrub finds it. The transfer must still complete, and keep what is intact.
func TestTransfersResumePastBadLeftovers(t *testing.T) {
	intact := func(s *rot, region string, _ blobstore.Info) { // the data must not be sent again
		s.regions[region].store.Add(faults.Rule{Op: faults.Put, Contains: "/p/", Delay: time.Hour})
	}
	for _, c := range []struct {
		name, region, kind string // region a publishes, and region b replicates
		spoil              objectFault
	}{
		{"upload, intact data pack", "a", "p", intact},
		{"upload, corrupt tree pack", "a", "m", corruptObject},
		{"upload, corrupt data pack", "a", "p", corruptObject},
		{"upload, unreadable tree pack", "a", "m", unreadableObject},
		{"upload, unreadable data pack", "a", "p", unreadableObject},
		{"upload, unreadable checkpoint", "a", "u", unreadableObject},
		{"replication, intact data pack", "b", "p", intact},
		{"replication, corrupt tree pack", "b", "m", corruptObject},
		{"replication, corrupt data pack", "b", "p", corruptObject},
		{"replication, unreadable tree pack", "b", "m", unreadableObject},
		{"replication, unreadable data pack", "b", "p", unreadableObject},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRot(t, 1)
				s.prepare()
				store, d, id := s.regions[c.region].store, servetest.Solid(s.r, 256<<10), uuid.NewString()
				// The version record is the last write. It hangs until the kill, so that there is only one earlier lease.
				store.Add(faults.Rule{Op: faults.Put, Contains: "/v/", Delay: time.Minute, Err: blobstore.ErrForbidden})
				interrupted := s.publishAs(id, d, "a", true)
				if (interrupted != nil) != (c.region == "a") {
					t.Fatalf("the first publish ended with %v", interrupted)
				}
				<-time.After(10 * time.Second)

				m := s.nodes[strings.Index("abc", c.region)]
				s.kill(m) // it has the packs in memory
				store.Heal()
				s.spoilAll(c.region, c.kind, c.spoil)
				s.start(m)
				s.ready(m)

				if interrupted != nil {
					s.unfinished, s.timeout = nil, 5*time.Minute // an unreadable object is retried for up to a minute
					s.require(s.publishAs(id, d, "a", true))
				}
				s.require(s.within(10*time.Minute, s.whole))
				s.require(s.try(c.region, "pull", func(ctx context.Context, cl *client.Client) error {
					return s.same(ctx, cl, s.versions[0])
				}))
				s.settle()
			})
		})
	}
}

// Only the client is interrupted, so it returns to a session that is still open.
func TestResumedSessionVerifiesItsPacks(t *testing.T) {
	for name, spoil := range map[string]objectFault{"corrupt": corruptObject, "unreadable": unreadableObject} {
		t.Run(name, func(t *testing.T) { resumeOpenSession(t, spoil) })
	}
}

func resumeOpenSession(t *testing.T, spoil objectFault) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.prepare()
		d, id := servetest.Solid(s.r, 256<<10), uuid.NewString()
		s.require(s.try("a", "upload without a commit", func(ctx context.Context, cl *client.Client) error {
			_, err := cl.ResumeUpload(ctx, v1.UploadRequest{ID: id, Size: d.Size()})
			s.require(err)
			_, err = publish.Run(ctx, cl.Remote(id), d, publish.Options{Pool: buffer.New(32 << 20), TempDir: s.dir})
			s.require(err)
			return cl.Remote(id).Known(ctx, func(chunk.ID) error { return nil }) // writes the open pack
		}))
		s.spoilAll("a", "p", spoil)
		s.timeout = 5 * time.Minute
		s.require(s.publishAs(id, d, "a", false))
		s.require(s.try("a", "pull", func(ctx context.Context, cl *client.Client) error {
			return s.same(ctx, cl, s.versions[0])
		}))
	})
}
