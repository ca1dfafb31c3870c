package monitor

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/blobstore/storetest"
	"loggia/testing/harness/faults"
)

const identity, pack, otherPack = "identity", "d/1/p/1/a", "d/1/p/2/b"

func TestContract(t *testing.T) {
	storetest.Run(t, func(*testing.T) blobstore.Store { return New(memory.New(time.Now, 1<<40), Options{}) })
}

// start returns a running monitor of a store with an identity and some packs, and the number of changes of its verdict.
func start(t *testing.T, packs ...string) (*Monitor, *faults.Store, *atomic.Int64) {
	store := faults.New(memory.New(time.Now, 1<<30))
	err := store.Put(t.Context(), identity, []byte("{}"))
	for _, key := range packs {
		err = errors.Join(err, store.Put(t.Context(), key, make([]byte, 1<<20)))
	}
	if err != nil {
		t.Fatal(err)
	}
	changes := new(atomic.Int64)
	m := New(store, Options{IdentityKey: identity, ProbeKey: "probe/write", Metadata: "catalog/", Changed: func() { changes.Add(1) }})
	go m.Run(t.Context())
	return m, store, changes
}

func read(ctx context.Context, s blobstore.Store, key string) {
	if body, err := s.Get(ctx, key, 0, -1); err == nil {
		_, _ = io.Copy(io.Discard, body)
		body.Close()
	}
}

func causeIn(f *Fault) Cause {
	if f == nil {
		return ""
	}
	return f.Cause
}

func TestReadVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		rule faults.Rule
		want Cause
	}{
		"errors":          {faults.Rule{Err: blobstore.ErrUnavailable}, Failing},
		"denied packs":    {faults.Rule{Contains: "/p/", Err: blobstore.ErrForbidden}, Denied},
		"no response":     {faults.Rule{Delay: time.Minute}, Silent},
		"10 KB/s":         {faults.Rule{Rate: 10_000}, Slow},
		"throttled":       {faults.Rule{Err: blobstore.ErrThrottled}, Slow},
		"2 Mbit/s":        {faults.Rule{Rate: 250_000, Delay: 200 * time.Millisecond}, ""},
		"a short outage":  {faults.Rule{Err: blobstore.ErrUnavailable, Count: 8}, ""},
		"one bad object":  {faults.Rule{Prefix: pack, Err: blobstore.ErrUnavailable}, ""},
		"no descriptors":  {faults.Rule{Err: errors.Join(blobstore.ErrUnavailable, syscall.EMFILE)}, ""},
		"missing objects": {faults.Rule{Err: blobstore.ErrNotFound}, ""},
		"cut connections": {faults.Rule{Short: true, Keep: 4000, Err: blobstore.ErrUnavailable}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, store, changes := start(t, pack, otherPack)
				c.rule.Op = faults.Get
				store.Add(c.rule)
				read(t.Context(), m, pack)
				for range 9 { // the fault stays without further readers
					if time.Sleep(12 * time.Second); causeIn(m.Verdict().Reads) != c.want {
						t.Fatalf("got %+v, want %q", m.Verdict().Reads, c.want)
					}
				}
				if changes.Load() > 1 || c.want == "" && changes.Load() > 0 {
					t.Errorf("the verdict changed %d times", changes.Load())
				}
				store.Heal()
				if time.Sleep(30 * time.Second); m.Verdict() != (Verdict{}) {
					t.Errorf("after the repair: %+v", m.Verdict())
				}

				calls := store.Calls(faults.Get)
				body, _ := m.Get(t.Context(), pack, 0, -1)
				time.Sleep(time.Minute)
				if body.Close(); store.Calls(faults.Get) != calls+1 {
					t.Error("a slow consumer caused probes")
				}
			})
		})
	}
}

func TestStoreThatOnlyThrottlesFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, store, _ := start(t)
		store.Add(faults.Rule{Err: blobstore.ErrThrottled})
		read(t.Context(), m, identity)
		_ = m.Put(t.Context(), pack, []byte("x"))
		time.Sleep(throttleLimit + 2*steadyPause)
		if v := m.Verdict(); causeIn(v.Reads) != Failing || v.Writes != nil {
			t.Errorf("reads: %+v, writes: %+v", v.Reads, v.Writes)
		}
	})
}

func TestBriefFaultsLeaveNoVerdict(t *testing.T) {
	for _, err := range []error{blobstore.ErrForbidden, blobstore.ErrUnavailable, blobstore.ErrThrottled} {
		for _, rule := range []faults.Rule{{Op: faults.Put, Err: err}, {Op: faults.Get, Err: err}, {Err: err}} {
			synctest.Test(t, func(t *testing.T) {
				m, store, changes := start(t, pack)
				for range 20 { // no write ever succeeds
					store.Add(rule)
					read(t.Context(), m, pack)
					_ = m.Put(t.Context(), otherPack, make([]byte, 4<<10))
					time.Sleep(briefLimit - 2*time.Second)
					store.Heal()
					time.Sleep(30 * time.Second)
				}
				if changes.Load() > 0 || m.Verdict() != (Verdict{}) {
					t.Errorf("%+v: %d changes, to %+v", rule, changes.Load(), m.Verdict())
				}
			})
		}
	}
}

// An object is at fault only if a similar one can be read.
func TestObjectOrStore(t *testing.T) {
	const otherTenant, segment, otherSegment, entry = "e/1/p/1/c", "d/1/i/1/s", "d/1/i/2/t", "catalog/c/head/d/e"
	for name, c := range map[string]struct {
		objects    []string // the first is read
		unreadable string
		storeWorks bool
	}{
		"one of two packs":          {[]string{pack, otherPack}, pack, true},
		"all packs":                 {[]string{pack, otherPack, otherTenant}, "/p/", false},
		"the only pack of a tenant": {[]string{pack, otherTenant}, pack, true},
		"all packs of a tenant":     {[]string{pack, otherPack, otherTenant}, "d/1/p/", true},
		"the only pack":             {[]string{pack}, pack, false},
		"the only segment":          {[]string{segment, pack}, segment, true},
		"it and all packs":          {[]string{segment, pack}, "d/1/", false},
		"all segments":              {[]string{segment, otherSegment, pack}, "/i/", false},
		"a catalog entry":           {[]string{entry}, entry, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, store, _ := start(t, c.objects...)
			store.Add(faults.Rule{Op: faults.Get, Contains: c.unreadable, Err: blobstore.ErrUnavailable})
			read(t.Context(), m, c.objects[0])
			err := m.CheckReads(t.Context())
			if time.Sleep(time.Minute); err == nil != c.storeWorks || m.Verdict().Reads == nil != c.storeWorks {
				t.Errorf("%s: the check says %v, and the verdict %+v", name, err, m.Verdict().Reads)
			}
		})
	}
}

func TestOptionalObjectIsNoFaultOfTheStore(t *testing.T) {
	for unreadable, want := range map[string]Cause{pack: "", "": Failing} {
		synctest.Test(t, func(t *testing.T) {
			m, store, _ := start(t, pack)
			store.Add(faults.Rule{Op: faults.Get, Prefix: unreadable, Err: blobstore.ErrUnavailable})
			read(Optional(t.Context()), m, pack)
			err := m.CheckReads(t.Context())
			if time.Sleep(time.Minute); err == nil != (want == "") || causeIn(m.Verdict().Reads) != want {
				t.Errorf("prefix %q: the check says %v, and the verdict %+v", unreadable, err, m.Verdict().Reads)
			}
		})
	}
}

// frozenStore ignores contexts, as a hung network file system does.
type frozenStore struct {
	blobstore.Store
	thaw    chan struct{}
	waiting atomic.Int64
}

func (s *frozenStore) Get(context.Context, string, int64, int64) (io.ReadCloser, error) {
	s.waiting.Add(1)
	<-s.thaw
	return nil, blobstore.ErrNotFound
}

func TestFrozenStoreBlocksFewThreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &frozenStore{thaw: make(chan struct{})}
		m := New(store, Options{IdentityKey: identity})
		go m.Run(t.Context())
		m.SuspectReads(Request{})
		if time.Sleep(time.Hour); causeIn(m.Verdict().Reads) != Silent || store.waiting.Load() > maxHangingProbes {
			t.Errorf("%+v, with %d requests waiting", m.Verdict().Reads, store.waiting.Load())
		}
		close(store.thaw)
		if time.Sleep(time.Minute); m.Verdict().Reads != nil {
			t.Errorf("after the recovery: %+v", m.Verdict().Reads)
		}
	})
}
