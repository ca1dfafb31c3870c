package stores

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/nodetest"
	"loggia/testing/harness/faults"
)

func TestRestartWithFullStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, bucket := newLog(t), memory.New(time.Now, 1<<40)
		for _, s := range []blobstore.Store{bucket, faults.New(bucket, faults.Rule{Op: faults.Put, Err: blobstore.ErrFull})} {
			k := New(Options{
				Self: "00000001-0000-4000-8000-000000000001", Region: "a", Stores: []config.Store{{Name: "main", Kind: "s3", Class: "standard"}},
				State: l.m, Reads: nodetest.Barrier(nil), Reports: l,
				Ready: func(gallery.StoreID, blobstore.Store) {}, Log: slog.New(slog.DiscardHandler),
				Dial: func(config.Store) (blobstore.Store, error) { return s, nil },
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_ = k.Run(ctx)
			cancel()
			if failures := k.Faults(); len(failures) > 0 {
				t.Fatalf("not in service: %v", failures)
			}
		}
		if abilities := string(l.m.View().Stores("a")[0].Abilities); !strings.Contains(abilities, `"full":true`) {
			t.Errorf("abilities: %s", abilities)
		}
	})
}
