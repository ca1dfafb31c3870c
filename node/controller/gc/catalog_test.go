package gc

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/controllertest"
	"loggia/node/data/catalog"
	"loggia/node/data/stores"
	"loggia/testing/harness/faults"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

func TestEntryGoesBeforeItsData(t *testing.T) {
	for name, full := range map[string]bool{"with space": false, "in a store that rejects every write": true} {
		t.Run(name, func(t *testing.T) {
			r := newHarness(t)
			r.Publish(1, servetest.Solid(servetest.Random(t), 1<<20))
			packs, _ := r.Objects("p/")
			entry := catalog.Key{Position: catalog.Position{Generation: 1, Index: r.Entries()},
				Subject: catalog.Subject{Cluster: controllertest.ClusterID, Kind: catalog.KindVersion, Domain: r.Key.Domain}}.String()
			r.Must(r.Faults.Put(t.Context(), entry, nil))
			r.Remove(1)
			if full {
				r.Faults.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrFull})
			}
			r.Faults.Add(faults.Rule{Op: faults.Delete, Prefix: catalog.Prefix, Count: 1, Err: blobstore.ErrForbidden})
			r.step()
			r.Now = r.Now.Add(grace)
			err := r.Loop.step(t.Context(), r.Key, slog.New(slog.DiscardHandler))
			if left, _ := r.Objects("p/"); !slices.Equal(left, packs) {
				t.Fatalf("%d of %d packs are left while the entry stays: %v", len(left), len(packs), err)
			}
			switch row := r.Row(); {
			case full: // the sweep is retried, because the index still lists its packs
				if !errors.Is(err, blobstore.ErrForbidden) {
					t.Fatalf("the refused sweep returned %v", err)
				}
			case row.Condemned != nil || row.Last.State != gallery.CollectionStopped ||
				!strings.HasPrefix(row.Last.Message, "remove deleted versions from the catalog"):
				t.Fatalf("the refusal has not ended the run: marked %+v, report %+v", row.Condemned, row.Last)
			default:
				r.step() // marks again
			}
			r.step()
			r.freed(packs)
			if _, err := r.Faults.Stat(t.Context(), entry); !errors.Is(err, blobstore.ErrNotFound) {
				t.Errorf("the entry outlives its data: %v", err)
			}
		})
	}
}

// The run's own limit on unexplained garbage would let 1 of 25 packs pass, and would advise to delete 1 of 2.
func TestLaterVersionIsNoGarbageUntilItIsGivenUp(t *testing.T) {
	keepsLaterVersion(t, 25)
	keepsLaterVersion(t, 2)
}

func keepsLaterVersion(t *testing.T, versions int) {
	r := newHarness(t)
	random := servetest.Random(t)
	var backup bytes.Buffer
	for n := range versions {
		if n == versions-1 {
			r.Must(r.Snapshot().Write(&backup))
		}
		r.Publish(n, servetest.Solid(random, 64<<10))
	}
	found := stores.Segments(r.Disks[versions-1].Index.Own)
	r.Must(r.Restore(&backup))
	delete(r.Disks, versions-1)
	r.Do(&command.ClusterSetGeneration{Generation: 2, From: r.Entries()})
	r.Must(repository.WriteIdentity(t.Context(), r.Faults,
		repository.Identity{Cluster: string(controllertest.ClusterID), Generation: 2, Region: "b", Store: string(r.Key.Store)}))
	key := catalog.Key{Position: catalog.Position{Generation: 1, Index: r.Entries() + 5},
		Subject: catalog.Subject{Cluster: controllertest.ClusterID, Kind: catalog.KindVersion, Domain: r.Key.Domain}}
	object, err := catalog.Encode(key, catalog.Entry{Version: &catalog.Version{
		Resource: catalog.Resource{Subscription: controllertest.Subscription, Name: "g/i/9.0.0"},
		Disks:    []catalog.Disk{{LUN: gallery.LUNOS, Size: 512, Root: digest.Of(nil), Domain: r.Key.Domain}},
	}}, nil)
	r.Must(errors.Join(err, r.Faults.Put(t.Context(), key.String(), object)))
	claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: controllertest.Node(1), Lease: controllertest.Lease})
	r.Do(&command.RepositoryCompact{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim.Value.(*gallery.Repository).Claim.Epoch, Add: found, Sure: true})
	r.Do(&command.ClusterSetCollection{})

	for _, request := range []command.RepositoryAsk{{}, {Accept: true, DryRun: true}, {}} {
		request.Region = "b"
		r.Do(&request)
		r.step()
		stopped := r.Row().Last.Held() && strings.Contains(r.Row().Last.Message, "takeover to keep or give up 1 later version: g/i/9.0.0")
		if r.Row().Condemned != nil || stopped == request.Accept {
			t.Fatalf("%+v: marked %+v, report %+v", request, r.Row().Condemned, r.Row().Last)
		}
	}

	before, _ := r.Objects("p/")
	r.Do(&command.RepositoryAsk{Region: "b", Accept: true})
	r.step()
	r.step()
	after, _ := r.Objects("p/")
	if _, err := r.Faults.Stat(t.Context(), key.String()); !errors.Is(err, blobstore.ErrNotFound) || len(after) >= len(before) {
		t.Errorf("%d of %d packs are left, and the entry gives %v: %+v", len(after), len(before), err, r.Row().Last)
	}
}
