package stores

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/nodetest"
	"loggia/testing/harness/fakes3"
	"loggia/testing/harness/faults"
)

// flaky fails every third request.
type flaky struct {
	*memory.Store
	err   error
	calls atomic.Int64
}

func (s *flaky) fails() bool { return s.calls.Add(1)%3 == 1 }

func (s *flaky) Put(ctx context.Context, key string, data []byte) error {
	if s.fails() {
		return s.err
	}
	return s.Store.Put(ctx, key, data)
}

func (s *flaky) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	stored, err := s.Store.PutIfAbsent(ctx, key, data)
	if s.fails() {
		return false, s.err // the response is lost
	}
	return stored, err
}

func (s *flaky) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if s.fails() {
		return nil, s.err
	}
	return s.Store.Get(ctx, key, off, n)
}

func (s *flaky) Delete(ctx context.Context, key string) error {
	if s.fails() {
		return s.err
	}
	return s.Store.Delete(ctx, key)
}

func TestStoreOpensWhileRequestsFail(t *testing.T) {
	for _, failure := range []error{blobstore.ErrThrottled, blobstore.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			l, bucket := newLog(t), &flaky{Store: memory.New(time.Now, 1<<40), err: failure}
			for range 3 { // a new store, and two restarts
				n := startNode(t, l, l, bucket)
				wantState(t, l, time.Minute, gallery.StoreOK, "")
				n.stop()
			}
			if abilities := string(l.m.View().Stores("a")[0].Abilities); !strings.Contains(abilities, `"conditionalPut":true`) {
				t.Errorf("%v: %s", failure, abilities)
			}
			_ = bucket.List(t.Context(), "probe-", "", func(i blobstore.Info) error {
				t.Errorf("%v: %s is left", failure, i.Key)
				return nil
			})
		})
	}
}

func TestThrottlingDoesNotHideAStoresOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, bucket := newLog(t), faults.New(memory.New(time.Now, 1<<40))
		startNode(t, l, l, bucket).stop()
		m := New(Options{Stores: []config.Store{{Name: "main"}}, Log: slog.New(slog.DiscardHandler),
			Dial: func(config.Store) (blobstore.Store, error) {
				return faults.New(bucket, faults.Rule{Count: 2, Err: blobstore.ErrThrottled}), nil
			}})
		if err := m.CheckUnowned(t.Context()); err == nil {
			t.Error("a new cluster may take the store")
		}
	})
}

func TestStrictBucket(t *testing.T) {
	server := fakes3.Start(t, "tenant:images", fakes3.ObjectLock, fakes3.Encryption("AES256", ""), fakes3.PrefixPolicy("Loggia"))
	c := config.Store{Name: "main", Kind: "s3", Class: "standard", S3: config.S3{Endpoint: server.Endpoint, CAFile: server.CAFile,
		Bucket: server.Bucket, Prefix: "Loggia", AccessKey: fakes3.AccessKey, SecretKey: fakes3.SecretKey, SSE: "AES256"}}
	l := newLog(t)
	m := New(Options{Self: "00000001-0000-4000-8000-000000000001", Region: "a", State: l.m, Reads: nodetest.Barrier(nil), Reports: l,
		Log: slog.New(slog.DiscardHandler)})
	s, err := m.open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}

	server.TakeRequests()
	s.store.Space.Check(t.Context())
	s.store.bare.(blobstore.Advisor).Warnings(t.Context())
	if idle := server.TakeRequests(); slices.Contains(idle, fakes3.ListObjects) || slices.Contains(idle, fakes3.HeadBucket) {
		t.Errorf("the checks of an idle store request %v", idle)
	}

	server.SetRules(fakes3.Refuse(fakes3.ExpiredToken))
	err = s.store.monitor.CheckReads(t.Context())
	if !errors.Is(err, blobstore.ErrForbidden) || !strings.Contains(err.Error(), fakes3.ExpiredToken.Message) {
		t.Errorf("the probe of reads: %v", err)
	}
}

func TestChangeDetector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(t)
		startNode(t, l, l, memory.New(time.Now, 1<<40))
		d := &changeDetector{state: l.m, store: l.m.View().Stores("a")[0].ID}
		time.Sleep(2 * reportInterval)
		if d.since() {
			t.Error("reports of the store's state count as changes")
		}
		const id = "77777777-0000-4000-8000-000000000001"
		apply := func(c command.Command) {
			if _, err := l.Report(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		apply(&command.UploadOpen{ID: id, Domain: gallery.DomainOf(l.m.View().Cluster().Tenant), Region: "a", Store: d.store,
			Node: "00000001-0000-4000-8000-000000000001", Content: gallery.ContentDisk, Size: 512, Lease: time.Minute, Life: time.Hour})
		if began, continues := d.since(), d.since(); !began || !continues {
			t.Error("an open upload does not count as a change")
		}
		apply(&command.UploadAbandon{ID: id})
		if ended, later := d.since(), d.since(); !ended || later {
			t.Errorf("at the upload's end: %v, later: %v", ended, later)
		}
	})
}
