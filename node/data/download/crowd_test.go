package download

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/diskformat"
	"loggia/gallery"
	"loggia/node/data/diskcache"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/replicate"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

// otherRegion has the same disk, a second away.
type otherRegion struct {
	serve.Local
	sent atomic.Int64
}

func (o *otherRegion) Fetch(ctx context.Context, want []chunk.ID, fn func([]byte, []chunk.Ref) error) ([]chunk.ID, error) {
	time.Sleep(time.Second)
	return o.Local.Fetch(ctx, want, func(stored []byte, refs []chunk.Ref) error {
		o.sent.Add(int64(len(stored)))
		return fn(stored, refs)
	})
}

// outage returns the stand-in for the disk's replica while its store is down.
func (s *storedDisk) outage() (*replica, *otherRegion) {
	r, view := s.files.reader, s.region.View()
	other := &otherRegion{Local: serve.Local{View: view, Options: serve.Options{Pool: view.Pool, Decoder: view.Decoder}}}
	r.o.Fallbacks = holders{replicate.OneByOne(other)}
	s.t.Cleanup(func() { _ = r.Close(context.Background()) })
	return &replica{reader: r, disk: s.disk, row: &gallery.Replica{}, storeDown: true}, other
}

func (s *storedDisk) addDiskCache() (dir string) {
	dir = s.t.TempDir()
	o := s.files.reader.o
	o.DiskCache = diskcache.New(diskcache.Options{Dir: dir, Size: 64 << 20, Log: slog.New(slog.DiscardHandler)})
	s.files = NewFiles(New(o))
	var running sync.WaitGroup
	running.Go(func() { _ = o.DiskCache.Run(s.t.Context()) })
	s.t.Cleanup(running.Wait)
	return dir
}

func (s *storedDisk) chunks() (ids []chunk.ID) {
	ctx, view := s.t.Context(), s.region.View()
	root, err := manifest.Open(ctx, view, s.disk.Root)
	if err := errors.Join(err, manifest.Extents(ctx, view, root, 0, root.Length, func(x manifest.Extent) error {
		if !x.Entry.Hole() && !slices.Contains(ids, x.Entry.ID) {
			ids = append(ids, x.Entry.ID)
		}
		return nil
	})); err != nil {
		s.t.Fatal(err)
	}
	return ids
}

// pull requires that the wanted chunks arrive intact, and no others.
func (s *storedDisk) pull(ctx context.Context, from *replica, want []chunk.ID) error {
	o, got := from.reader.o.Serve, &heldFrames{}
	o.Whole = serve.OnlyThose(func(id chunk.ID) bool { return slices.Contains(want, id) })
	if err := from.sendFrames(ctx, frameRead{want: want}, o, got); err != nil {
		return err
	}
	check := newFallback(o.Decoder, want)
	check.use = func(chunk.ID, []byte) error { return nil }
	for _, f := range got.frames {
		if check.extract(f.Stored, f.Refs); !o.Whole(f.Refs) {
			return errors.New("a frame has chunks that the client may not read")
		}
	}
	if len(check.wanted) > 0 {
		return errors.New("chunks are missing")
	}
	return nil
}

func TestReadersShareAnotherRegionAlsoIfTheFirstLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storedAs(t, plainDomain, 32<<20, servetest.Solid(servetest.Random(t), 2<<20))
		standIn, other := s.outage()
		ids := s.chunks()
		var all sync.WaitGroup
		for range maxFallbacks {
			standIn.reader.fallbacks <- struct{}{}
			time.AfterFunc(time.Second, func() { <-standIn.reader.fallbacks })
		}
		for _, timeout := range []time.Duration{time.Second / 2, 3 * time.Second / 2, time.Hour, time.Hour, time.Hour} {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				if err := s.pull(ctx, standIn, ids); (err == nil) != (timeout == time.Hour) {
					t.Errorf("within %v: %v", timeout, err)
				}
			})
			synctest.Wait()
		}
		all.Wait()
		if err := s.pull(t.Context(), standIn, ids[1:]); err != nil || other.sent.Load() > int64(len(s.content))*11/10 {
			t.Errorf("the other region sent %d bytes for %d: %v", other.sent.Load(), len(s.content), err)
		}

		before := other.sent.Load()
		standIn.disk = &gallery.Disk{Domain: "00000002"}
		if err := s.pull(t.Context(), standIn, ids[:1]); err != nil || other.sent.Load() == before {
			t.Errorf("another domain was served from the cache, or %v", err)
		}
	})
}

func TestDiskCacheHoldsOnlyCiphertextAndNeedsTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storedAs(t, encryptedDomain, 0, text(servetest.Random(t), 1<<20))
		dir := s.addDiskCache()
		standIn, other := s.outage()
		f, one := s.open(diskformat.OutputRaw), s.chunks()[:1] // the other region decrypts a part of a frame
		for range 2 {
			other.sent.Store(0)
			s.plain(f, diskformat.OutputRaw)
			if err := s.pull(t.Context(), standIn, one); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			s.flip.Store(true) // further reads of the store would need the other region
		}
		files, _ := filepath.Glob(filepath.Join(dir, "chunks/*/*"))
		if len(files) < 3 || other.sent.Load() > 0 {
			t.Errorf("%d files; %d bytes were fetched again; %v", len(files), other.sent.Load(), standIn.reader.cache.disk.Err())
		}
		for _, file := range files {
			if stored, _ := os.ReadFile(file); !frame.IsSealed(stored) || bytes.Contains(stored, s.content[:32]) {
				t.Errorf("%s is not encrypted", file)
			}
		}

		err := standIn.reader.Gather(t.Context(), s.disk, gallery.RepositoryKey{Store: "s", Domain: encryptedDomain, Slot: 1}, one,
			func(chunk.ID, []byte) error { return nil })
		if err != nil || other.sent.Load() == 0 {
			t.Errorf("a repair has not bypassed the cache: %v", err)
		}
		s.keyDisabled.Store(true)
		_, err = f.ReadAt(make([]byte, 1), 0)
		if remote := s.pull(t.Context(), standIn, one); !errors.Is(err, gallery.ErrForbidden) || !errors.Is(remote, gallery.ErrForbidden) {
			t.Errorf("with a disabled key: %v and %v", err, remote)
		}
	})
}

// stalledClient blocks at its first frame.
type stalledClient struct {
	serve.FrameWriter
	ctx     context.Context
	reached *atomic.Int64
}

func (c stalledClient) Frame([]chunk.Ref, []byte) error {
	c.reached.Add(1)
	<-c.ctx.Done()
	return c.ctx.Err()
}

func TestStalledPullsHoldNothingThatOthersNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pulls = 160
		s := storedAs(t, plainDomain, 32<<20, servetest.Solid(servetest.Random(t), 2<<20))
		r, ids := s.files.reader, s.chunks()
		ctx, stop := context.WithCancel(t.Context())
		var reached atomic.Int64
		var all sync.WaitGroup
		for range pulls {
			all.Go(func() {
				_ = (&replicaSet{reader: r, disk: s.disk}).sendFrames(ctx, ids, r.o.Serve, stalledClient{ctx: ctx, reached: &reached})
			})
		}
		time.Sleep(time.Millisecond)
		held := r.heldBatches.Of("")
		if reached.Load() != pulls || r.batchSlots.Held()+r.o.Serve.Pool.Lent() > 0 || held > pulls+r.o.Limits.ReadAhead/batchBytes {
			t.Errorf("%d pulls got data; they hold %d slots, %d bytes and %d batches", reached.Load(), r.batchSlots.Held(), r.o.Serve.Pool.Lent(), held)
		}
		if batches, _ := r.share(uncontendedRequests, 0, nil); batches != allBatches {
			t.Errorf("another tenant's pull reads %d batches at a time", batches)
		}
		stop()
		if all.Wait(); r.heldBatches.Of("")+r.tenantRequests.Of("") > 0 {
			t.Error("batches or requests are still counted")
		}
	})
}

func TestBlocksThatAreReadAheadJoin(t *testing.T) {
	const size = 1 << 20
	s := storedAs(t, plainDomain, 32<<20, text(servetest.Random(t), 4*size))
	f := s.open(diskformat.OutputRaw)
	for off, covered := 0, 0; off < len(s.content); off += size {
		n, frames, err := f.ReadFrames(make([]byte, size, size+frame.DefaultTarget), int64(off))
		if err != nil || n < size || off+frames[0].Offset != covered {
			t.Fatalf("at %d, after %d bytes: %d bytes in %v, %v", off, covered, n, frames, err)
		}
		covered = off + n
	}
}

func TestRemoteIndexIsBoundedAndStopsUselessPrefetches(t *testing.T) {
	x := newRemoteIndex(10, 1<<30)
	for n := range byte(30) {
		x.arrived(claim{}, newLoadedFrame(plainDomain, []byte{n}, []chunk.Ref{{ID: chunk.ID{n}}}))
	}
	if len(x.frames) != 10 || x.find(plainDomain, chunk.ID{29}) == nil {
		t.Errorf("%d chunks, want the newest 10", len(x.frames))
	}
	for _, f := range x.frames {
		x.forget(f)
	}
	if _, _, own := x.plan(plainDomain, gallery.ReplicaKey{}, []chunk.ID{{1}}, []chunk.ID{{2}}); len(own.ids) != 1 || x.chunks > 0 {
		t.Errorf("%d chunks are requested for 1, after 10 frames were evicted unused", len(own.ids))
	}
}

// slowClient calls during while it takes its time for each frame.
type slowClient struct {
	heldFrames
	during func()
}

func (c *slowClient) Frame(refs []chunk.Ref, stored []byte) error {
	time.Sleep(2 * slowFrame)
	c.during()
	return c.heldFrames.Frame(refs, stored)
}

func TestSlowStreamYieldsItsBuffersToACrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storedAs(t, plainDomain, 0, servetest.Solid(servetest.Random(t), 3<<20))
		r, ids := s.files.reader, s.chunks()
		var lent []int64
		client := &slowClient{during: func() {
			if lent = append(lent, r.o.Serve.Pool.Lent()); len(lent) == 2 {
				r.requests.Add(100)
				r.tenantRequests.Add("", 100)
			}
		}}
		err := (&replicaSet{reader: r, disk: s.disk}).sendFrames(t.Context(), ids, r.o.Serve, client)
		received := 0
		for _, f := range client.frames {
			received += len(f.Refs)
		}
		if err != nil || received != len(ids) || len(client.without(ids)) > 0 || lent[1] == 0 || lent[2] > 0 || !r.ServesCrowd() {
			t.Errorf("%d of %d chunks, with buffers of %v: %v", received, len(ids), lent, err)
		}
	})
}
