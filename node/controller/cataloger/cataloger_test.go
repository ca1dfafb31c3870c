package cataloger

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	ct "loggia/node/controller/controllertest"
	"loggia/node/data/catalog"
	"loggia/testing/harness/faults"
	"loggia/transfer/repository"
)

// harness has two nodes in region b, which share a store.
type harness struct {
	*ct.Cluster
	objects *memory.Store
	store   *faults.Store
	remote  *resource.Evidence // what the node in region a reports; nil if it does not answer
}

func (h *harness) Store(gallery.StoreID) (blobstore.Store, bool) { return h.store, true }
func (h *harness) CaughtUp() bool                                { return true }

func (h *harness) Barrier(context.Context, string) (time.Duration, bool, error) { return 0, false, nil }

func newHarness(t *testing.T, version uint32) *harness {
	h := &harness{Cluster: ct.NewCluster(t, time.Now, 2, version), objects: memory.New(time.Now, 0)}
	h.store = faults.New(h.objects)
	h.own(1)
	for n := 1; n <= 2; n++ {
		h.Do(&command.StoresServed{Node: ct.Node(n), Stores: []gallery.StoreID{ct.Store(2)}})
	}
	return h
}

func scenario(t *testing.T, story func(*testing.T, *harness)) {
	synctest.Test(t, func(t *testing.T) { story(t, newHarness(t, command.CurrentVersion)) })
}

func (h *harness) own(generation uint64) {
	h.Must(repository.WriteIdentity(h.T.Context(), h.objects,
		repository.Identity{Cluster: string(ct.ClusterID), Generation: generation, Region: "b", Store: string(ct.Store(2))}))
}

func (h *harness) start(node int) (c *Controller, stop func()) {
	c = New(Options{Self: ct.Node(node), Region: "b", State: h.Machine, Reads: h, Stores: h, Peers: h,
		Nodes: ct.Liveness(func(gallery.NodeID) bool { return true }), Log: slog.New(slog.DiscardHandler)})
	stop = h.Start(c.Run)
	h.T.Cleanup(stop)
	return c, stop
}

func (h *harness) publish(numbers ...int) {
	for _, n := range numbers {
		h.Do(ct.Completion(h.OpenUpload("b", 1<<20), ct.Disk(n), digest.Of(fmt.Append(nil, n))))
		h.Do(&command.VersionPut{Version: ct.Version(n, "b")})
	}
}

func (h *harness) revoke(n int) { h.Do(&command.VersionRevoke{Ref: ct.Version(n).Ref, Reason: "leak"}) }
func (h *harness) remove(n int) { h.Do(&command.VersionDelete{Ref: ct.Version(n).Ref}) }

func (h *harness) keys(kind catalog.Kind) []catalog.Key {
	keys, err := catalog.List(h.T.Context(), h.objects, catalog.KindPrefix(ct.ClusterID, kind))
	h.Must(err)
	return keys
}

func (h *harness) entry(k catalog.Key) catalog.Entry {
	h.T.Helper()
	object, err := catalog.Fetch(h.T.Context(), h.objects, k)
	h.Must(err)
	e, err := catalog.Decode(k, object, nil)
	h.Must(err)
	return e
}

// expect compares the entries of versions, where ! marks a revoked one.
func (h *harness) expect(want string) {
	h.T.Helper()
	var got []string
	for _, k := range h.keys(catalog.KindVersion) {
		v := h.entry(k).Version
		name := strings.TrimPrefix(v.Name, "g/i/0.0.")
		if v.Revocation != nil {
			name += "!"
		}
		got = append(got, name)
	}
	slices.Sort(got)
	if strings.Join(got, " ") != want {
		h.T.Fatalf("the catalog has %q, want %q", got, want)
	}
}

// settle waits as long as a catalog may lag, and then expects one that is complete.
func (h *harness) settle(want string) {
	h.T.Helper()
	<-time.After(maxLag)
	h.expect(want)
	heads := h.keys(catalog.KindHead)
	if len(heads) != 1 {
		h.T.Fatalf("%d heads", len(heads))
	}
	var sums []catalog.Hash
	for _, k := range slices.Concat(h.keys(catalog.KindVersion), h.keys(catalog.KindDefinition), h.keys(catalog.KindGallery)) {
		h.entry(k)
		if k.Generation == heads[0].Generation {
			sums = append(sums, k.Sum)
		}
	}
	if catalog.HeadSum(sums) != heads[0].Sum || h.entry(heads[0]).Head.Region != "b" {
		h.T.Fatal("the head does not match the entries")
	}
}

func (h *harness) retire(domain gallery.Domain) error {
	c := New(Options{Self: ct.Node(1), State: h.Machine, Reads: h, Stores: h, Peers: h,
		Nodes: ct.Liveness(func(gallery.NodeID) bool { return true })})
	return c.Retire(h.T.Context(), h.View(), gallery.RepositoryKey{Store: ct.Store(2), Slot: 1, Domain: domain}, h.store)
}

func TestCatalogFollowsTheState(t *testing.T) {
	scenario(t, func(t *testing.T, h *harness) {
		h.start(1)
		h.publish(1, 2, 3)
		h.AddDisk(4)
		h.Do(&command.VersionPut{Version: ct.Version(4, "a", "b")}) // not replicated yet
		h.settle("1 2 3")

		h.Do(&command.ChannelSet{Image: ct.Image, Name: "stable", Version: new(ct.Version(2).Ref.Version)})
		h.revoke(1)
		h.remove(3)
		h.settle("1! 2")
		channels := h.entry(h.keys(catalog.KindDefinition)[0]).Definition.Channels
		if len(channels) != 1 || !slices.Equal(channels[0].In("b"), []string{"0.0.2"}) {
			t.Errorf("channels: %+v", channels)
		}

		h.Do(&command.VersionRevoke{Ref: ct.Version(1).Ref, Undo: true})
		h.settle("1 2")

		h.Do(&command.ChannelDelete{Image: ct.Image, Name: "stable"})
		h.remove(1)
		h.remove(2)
		h.settle("")
		if left := len(h.keys(catalog.KindDefinition)) + len(h.keys(catalog.KindGallery)); left > 0 {
			t.Errorf("%d entries outlive the versions", left)
		}
	})
}

func TestWritesAreFew(t *testing.T) {
	scenario(t, func(t *testing.T, h *harness) {
		for n := range 100 {
			h.publish(n)
		}
		_, stop := h.start(1)
		h.start(2)
		<-time.After(maxLag)
		requests := func(do func(), wait time.Duration) (puts, deletes, lists int) {
			before := []int{h.store.Calls(faults.Put), h.store.Calls(faults.Delete), h.store.Calls(faults.List)}
			do()
			<-time.After(wait)
			return h.store.Calls(faults.Put) - before[0], h.store.Calls(faults.Delete) - before[1], h.store.Calls(faults.List) - before[2]
		}
		if puts, deletes, lists := requests(func() { h.AddDisk(200) }, 24*time.Hour); puts+deletes > 0 || lists > 24 {
			t.Errorf("an idle day: %d puts, %d deletes, %d listings", puts, deletes, lists)
		}
		if puts, deletes, lists := requests(func() { h.revoke(7) }, maxLag); puts != 2 || deletes != 2 || lists > 3 {
			t.Errorf("a revocation: %d puts, %d deletes, %d listings", puts, deletes, lists)
		}
		stop()
		if puts, deletes, _ := requests(func() { h.start(1) }, maxLag); puts+deletes > 0 {
			t.Errorf("a restart: %d puts, %d deletes", puts, deletes)
		}
	})
}

func TestSecondNodeTakesOver(t *testing.T) {
	scenario(t, func(t *testing.T, h *harness) {
		_, stop := h.start(1)
		h.start(2)
		h.publish(1, 2)
		h.settle("1 2")
		stop() // gossip still calls it alive
		h.revoke(1)
		h.remove(2)
		h.settle("1!")
	})
}

func TestSecondNodeFollowsAStateThatChangesBack(t *testing.T) {
	scenario(t, func(t *testing.T, h *harness) {
		_, stop := h.start(1)
		second, _ := h.start(2)
		h.publish(1)
		<-time.After(maxLag)
		h.publish(2)
		<-time.After(standbyDelay / 3)
		h.expect("1 2")
		stop()
		h.remove(2)
		<-time.After(2 * maxLag)
		h.expect("1")
		if problems := second.Problems(); len(problems) > 0 {
			t.Errorf("problems: %+v", problems)
		}
	})
}

func TestDamageIsWrittenAgain(t *testing.T) {
	scenario(t, func(t *testing.T, h *harness) {
		c, _ := h.start(1)
		h.publish(1, 2)
		h.settle("1 2")
		all, err := catalog.List(t.Context(), h.objects, catalog.Prefix)
		h.Must(err)
		for _, k := range all {
			h.Must(h.objects.Delete(t.Context(), k.String()))
		}
		h.settle("1 2")

		spoil := func() { h.Must(h.objects.Put(t.Context(), h.keys(catalog.KindVersion)[0].String(), []byte("rot"))) }
		spoil()
		<-time.After(time.Duration(len(all)) * auditInterval)
		h.settle("1 2")

		spoil()
		c.Verify(ct.Store(2))
		<-time.After(5 * time.Second)
		h.expect("1 2")
	})
}

func TestFailingStoreKeepsTheOldEntryAndIsAProblem(t *testing.T) {
	for name, rule := range map[string]faults.Rule{
		"full":       {Op: faults.Put, Err: blobstore.ErrFull},
		"drops":      {Op: faults.Put, Lost: true},
		"corrupts":   {Op: faults.Put, Damage: true, Flip: 100},
		"hangs":      {Op: faults.Put, Delay: 2 * maxLag, Err: blobstore.ErrUnavailable},
		"no listing": {Op: faults.List, Err: blobstore.ErrForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, h *harness) {
				c, _ := h.start(1)
				h.publish(1)
				h.settle("1")
				h.store.Add(rule)
				h.revoke(1)
				<-time.After(maxLag / 2)
				if p := c.Problems(); len(p) > 0 {
					t.Errorf("too early: %+v", p)
				}
				<-time.After(maxLag)
				h.expect("1")
				if p := c.Problems(); len(p) != 1 || p[0].Check != "catalog" || p[0].Subject != "b/main" {
					t.Errorf("problems: %+v", p)
				}
				h.store.Heal()
				<-time.After(maxLag)
				h.settle("1!")
				if p := c.Problems(); len(p) > 0 {
					t.Errorf("afterwards: %+v", p)
				}
			})
		})
	}
}

func TestEntryGoesInAFullStore(t *testing.T) {
	scenario(t, func(t *testing.T, h *harness) {
		_, stop := h.start(1)
		h.publish(1, 2, 3)
		h.settle("1 2 3")
		h.store.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrFull})
		h.remove(1)
		<-time.After(maxLag)
		h.expect("2 3")

		stop()
		h.remove(2)
		h.store.Add(faults.Rule{Op: faults.Delete, Count: 1, Err: blobstore.ErrForbidden})
		if err := h.retire(gallery.DomainOf(ct.Tenant)); !errors.Is(err, blobstore.ErrForbidden) {
			t.Errorf("a refused deletion gave %v", err)
		}
		h.Must(h.retire(gallery.DomainOf(ct.Tenant)))
		h.expect("3")
	})
}

func TestOlderStateChangesNothing(t *testing.T) {
	for name, overtake := range map[string]func(*harness){
		"another generation owns the store": func(h *harness) { h.own(2) },
		"an entry is newer": func(h *harness) {
			newer := h.keys(catalog.KindHead)[0]
			newer.Index += 1000
			h.Must(h.objects.Put(h.T.Context(), newer.String(), []byte("x")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, h *harness) {
				c, _ := h.start(1)
				h.publish(1, 2)
				h.settle("1 2")
				overtake(h)
				h.remove(1)
				h.revoke(2)
				<-time.After(2 * maxLag)
				h.expect("1 2")
				if len(c.Problems()) != 1 {
					t.Errorf("problems: %+v", c.Problems())
				}
			})
		})
	}
}
