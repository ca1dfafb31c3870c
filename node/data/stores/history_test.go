package stores

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/blobstore/metrics"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/config"
	"loggia/node/nodetest"
	"loggia/transfer/repository"
)

type onNewerSegment func(error)

func (onNewerSegment) AdmitStore(context.Context, string, blobstore.Store) error { return nil }

func (f onNewerSegment) NewerSegment(_ string, finding error) error {
	f(finding)
	return finding
}

func TestStoreIsComparedWithTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const self = "00000001-0000-4000-8000-000000000001"
		l, s := newLog(t), memory.New(time.Now, 1<<40)
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		counters, err := metrics.New(prometheus.NewRegistry())
		must(nil, err)
		o := Options{Self: self, Region: "a", Stores: []config.Store{{Name: "main", Kind: "s3", Class: "standard"}},
			State: l.m, Reads: nodetest.Barrier(nil), Reports: l, Metrics: counters,
			Ready: func(gallery.StoreID, blobstore.Store) {}, Withdraw: func(gallery.StoreID) {}, Log: slog.New(slog.DiscardHandler),
			Dial: func(config.Store) (blobstore.Store, error) { return s, nil }}
		run := func(soleWriterAt uint64) (fenced error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			o.SoleWriterAt, o.History = soleWriterAt, onNewerSegment(func(err error) { fenced = err; cancel() })
			must(nil, New(o).Run(ctx))
			return fenced
		}
		must(nil, New(o).CheckUnowned(t.Context()))
		must(nil, run(l.index))
		if err := New(o).CheckUnowned(t.Context()); err == nil || !strings.Contains(err.Error(), string(l.m.View().Cluster().ID)) {
			t.Errorf("a used store may be bootstrapped on: %v", err)
		}

		key := gallery.RepositoryKey{Store: l.m.View().Stores("a")[0].ID, Slot: 1, Domain: "aaaaaaaa-0000-4000-8000-000000000001"}
		must(l.Report(t.Context(), &command.RepositoryClaim{Repository: key, Node: self, Lease: time.Minute}))
		epoch := l.index
		keys, err := repository.NewKeys(string(key.Domain), key.Slot)
		must(nil, err)
		must(nil, s.Put(t.Context(), keys.Segment(epoch, digest.Of(nil)), []byte("x")))
		must(nil, run(epoch))
		must(nil, run(0))
		if err := run(epoch - 1); err == nil || !strings.Contains(err.Error(), "was written at Raft index") {
			t.Errorf("a rolled-back sole writer: %v", err)
		}

		live := gallery.Segment{Epoch: epoch, ID: digest.Of(nil), Size: 1, Chunks: 1}
		must(l.Report(t.Context(), &command.RepositoryCompact{Repository: key, Epoch: l.m.View().Repository(key).Epoch,
			Claim: epoch, Add: []gallery.Segment{live}}))
		must(nil, run(0))
		if l.m.View().Repository(key).Unsure {
			t.Error("a store with all live segments needs reindexing")
		}
		must(nil, s.Delete(t.Context(), keys.Segment(live.Epoch, live.ID)))
		must(nil, run(0))
		if !l.m.View().Repository(key).Unsure {
			t.Error("a live segment is missing, and the index is still trusted")
		}
		reported := l.m.View().Repository(key).Epoch
		must(nil, run(0))
		if l.m.View().Repository(key).Epoch != reported {
			t.Error("a restart reported the missing segment again, which interrupts the reindex")
		}

		must(nil, s.Put(t.Context(), keys.Segment(l.index+100, digest.Of(nil)), []byte("x")))
		if run(0) == nil {
			t.Error("a store that is newer than the whole cluster was accepted")
		}
	})
}
