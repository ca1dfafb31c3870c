package download

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/chunks"
	"loggia/blobstore"
	"loggia/blobstore/compose"
	"loggia/blobstore/monitor"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/node/data/stores"
	"loggia/node/nodetest"
	"loggia/transfer/buffer"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

// zoneStore counts the bytes read from a store and injects faults.
type zoneStore struct {
	blobstore.Store
	delay, sent     atomic.Int64
	killed, corrupt atomic.Bool
}

func (s *zoneStore) respond(ctx context.Context) error {
	if s.killed.Load() {
		return blobstore.ErrUnavailable
	}
	select {
	case <-time.After(time.Duration(s.delay.Load())):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *zoneStore) Stat(ctx context.Context, key string) (blobstore.Info, error) {
	if err := s.respond(ctx); err != nil {
		return blobstore.Info{}, err
	}
	return s.Store.Stat(ctx, key)
}

func (s *zoneStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if err := s.respond(ctx); err != nil {
		return nil, err
	}
	s.sent.Add(n)
	if s.corrupt.Load() {
		return io.NopCloser(bytes.NewReader(make([]byte, n))), nil
	}
	return s.Store.Get(ctx, key, off, n)
}

// zones is a node with a disk in zones "1" to "3", and a disk of another domain with the same content.
type zones struct {
	reader      *Reader
	stores      [3]zoneStore
	disk, other *gallery.Disk
	content     servetest.Disk
}

func withReadCache(bytes int64) budget.Node {
	limits := budget.UsualNode()
	limits.ReadCache = bytes
	return limits
}

func newZones(t *testing.T, cacheBytes int64) *zones {
	z := &zones{content: servetest.Solid(servetest.Random(t), 2<<20)}
	s := state.New()
	tx := s.Begin(1, 1, time.Now())
	var region *servetest.Region
	publish := func(domain gallery.Domain, slot int) *gallery.Disk {
		region = servetest.In(t, z.stores[slot-1].Store, string(domain), slot)
		disk := &gallery.Disk{ID: gallery.DiskID(domain), Domain: domain, Root: region.Publish(z.content, servetest.Params()).Root}
		row := &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk.ID, Region: "a", Slot: slot}, Domain: domain,
			Store: gallery.StoreID(fmt.Sprint(slot)), State: gallery.ReplicaCompleted}
		state.Put(tx, row)
		state.Put(tx, &gallery.Repository{Key: row.Repository(), Segments: stores.Segments(region.Live)})
		return disk
	}
	for i := range z.stores {
		z.stores[i].Store = servetest.Memory()
		z.stores[i].delay.Store(int64(time.Millisecond))
		z.disk = publish("00000001", i+1)
	}
	z.other = publish("00000002", 1)
	pool := buffer.New(24 << 20)
	repos := stores.NewRepositoryCache(stores.CacheOptions{Cache: t.TempDir(), Pool: pool, Decoder: region.Decoder})
	t.Cleanup(func() { _ = repos.Close() })
	for i := range z.stores {
		name := fmt.Sprint(i + 1)
		state.Put(tx, &gallery.Store{ID: gallery.StoreID(name), Region: "a", Name: name, Zone: name, State: gallery.StoreOK})
		watched := monitor.New(&z.stores[i], monitor.Options{IdentityKey: repository.IdentityKey})
		go watched.Run(t.Context())
		repos.Add(gallery.StoreID(name), compose.Wrap(watched, compose.Options{}))
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	z.reader = New(Options{Region: "a", State: nodetest.State(s.View), Repos: repos, Limits: withReadCache(cacheBytes),
		Serve:     serve.Options{Pool: pool, Decoder: region.Decoder},
		Fallbacks: holders(nil)})
	return z
}

func (z *zones) read(ctx context.Context, disk *gallery.Disk, zone string) error {
	set := &replicaSet{reader: z.reader, disk: disk, hints: chunks.Hints{Zone: zone}}
	root, err := manifest.Open(ctx, set, disk.Root)
	if err != nil {
		return err
	}
	got := make([]byte, len(z.content))
	if _, err = set.readAt(ctx, root, got, 0); err == nil && !bytes.Equal(got, z.content) {
		err = fmt.Errorf("disk %s has wrong bytes", disk.ID)
	}
	return err
}

// readTogether runs concurrent readers and returns how many copies of the disk each store sent.
func (z *zones) readTogether(t *testing.T, readers int, disk *gallery.Disk, zone string) (copies [3]float64) {
	t.Helper()
	var all sync.WaitGroup
	for range readers {
		all.Go(func() {
			if err := z.read(t.Context(), disk, zone); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	for i := range copies {
		copies[i] = float64(z.stores[i].sent.Swap(0)) / float64(len(z.content))
	}
	return copies
}

func TestReadsSpreadAndPreferTheZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newZones(t, 0)
		if c := z.readTogether(t, 12, z.disk, ""); max(c[0], c[1], c[2]) > 2.5*min(c[0], c[1], c[2]) {
			t.Errorf("uneven spread: %.1f", c)
		}
		if reads := z.reader.Reads([]gallery.DiskID{z.disk.ID}); len(reads) != 3 {
			t.Errorf("reads per replica: %+v", reads)
		}
		if c := z.readTogether(t, 3, z.disk, "2"); c[0]+c[2] > 0 {
			t.Errorf("readers in zone 2 read %.1f", c)
		}
	})
}

func TestFailoverTakesUnderTwoSeconds(t *testing.T) {
	for _, warm := range []bool{false, true} { // whether indexes and manifests are loaded before the failure
		synctest.Test(t, func(t *testing.T) {
			z := newZones(t, 1) // shares loads, keeps nothing
			if warm {
				z.readTogether(t, 6, z.disk, "")
			}
			z.stores[0].killed.Store(true)
			z.stores[1].delay.Store(int64(time.Hour))
			for _, limit := range []time.Duration{2 * time.Second, 2 * time.Second, stallTimeout / 2} {
				start := time.Now()
				if z.readTogether(t, 6, z.disk, "2"); time.Since(start) > limit {
					t.Errorf("warm %t: reads took %v, want at most %v", warm, time.Since(start), limit)
				}
			}
			z.stores[1].delay.Store(0)
			time.Sleep(10 * time.Second) // a probe that hangs must time out
			z.readTogether(t, 1, z.disk, "2")
			if c := z.readTogether(t, 1, z.disk, "2"); c[1] == 0 {
				t.Errorf("the recovered store is not used: %.1f", c)
			}
			z.stores[1].delay.Store(int64(time.Hour))
			z.stores[2].delay.Store(int64(2 * time.Second))
			z.readTogether(t, 1, z.disk, "") // the only working store is slow
		})
	}
}

func TestCacheSharesVerifiedFramesWithinADomain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newZones(t, 8<<20)
		if c := z.readTogether(t, 12, z.disk, "1"); c[0] > 1.1 {
			t.Errorf("12 readers cost %.1f copies", c)
		}
		if c := z.readTogether(t, 1, z.other, "1"); c[0] < 0.5 {
			t.Errorf("another domain was served from the cache: %.1f copies read", c)
		}
		time.Sleep(2 * cacheIdleTimeout)
		z.stores[0].corrupt.Store(true)
		if err := z.read(t.Context(), z.other, ""); err == nil {
			t.Error("a corrupt replica was read without an error")
		}
		z.stores[0].corrupt.Store(false)
		z.readTogether(t, 1, z.other, "")
	})
}

func TestCacheIsBounded(t *testing.T) {
	c := newFrameCache(3*(1000+cacheEntryOverhead), nil)
	for i := range byte(10) {
		e, _ := c.entry(frameKey{frame: [32]byte{i}}, "")
		c.finish(e, make([]byte, 1000))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) != 3 || c.entries[frameKey{frame: [32]byte{9}}] == nil {
		t.Errorf("%d entries, want the newest 3", len(c.entries))
	}
}

// A read that no other node can serve waits a while for the index, and then tells the client to come back.
func TestReadWhileTheIndexLoads(t *testing.T) {
	for delay, want := range map[time.Duration]error{indexTimeout / 2: nil, time.Hour: stores.ErrIndexLoading} {
		synctest.Test(t, func(t *testing.T) {
			z := newZones(t, 0)
			v := z.reader.o.State.View()
			v.Repository(v.ReplicasOfDisk(z.other.ID)[0].Repository()).Segments[0].Size = 200 << 20
			z.stores[0].delay.Store(int64(delay))
			time.AfterFunc(time.Second, func() { z.stores[0].delay.Store(0) })
			began := time.Now()
			if err := z.read(t.Context(), z.other, ""); !errors.Is(err, want) || time.Since(began) > 2*indexTimeout {
				t.Errorf("with a delay of %v: %v after %v", delay, err, time.Since(began))
			}
		})
	}
}
