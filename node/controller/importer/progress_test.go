package importer

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/gallery"
	"loggia/node/nodetest"
	"loggia/node/status"
)

func TestRetryIsReportedUntilTheImportEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, healthy := newRig(t), time.Now().Add(time.Minute)
		r.fetch = func(*gallery.Import) (File, error) {
			if time.Now().Before(healthy) {
				return nil, blobstore.ErrUnavailable
			}
			return of(content(1 << 20))
		}
		r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
		defer r.start()()
		within(30 * time.Second)
		if live := r.live.Live(); len(live) != 1 || live[0].Import != imp1 || live[0].Step != v1.ImportRetrying || live[0].Error == "" {
			t.Errorf("during the outage: %+v", live)
		}
		within(5 * time.Minute)
		if live := r.live.Live(); len(live) != 0 {
			t.Errorf("after the import: %+v", live)
		}
	})
}

// spooled is a file that was downloaded before it is read.
type spooled struct{ file }

func (spooled) Downloaded() bool { return true }

func TestEachPassCountsItsOwnBytes(t *testing.T) {
	ranged := file{Reader: bytes.NewReader(nil)}
	for _, c := range []struct {
		file            File
		checksum, first string
	}{
		{ranged, "sha256:1", v1.ImportDownloading},
		{spooled{ranged}, "sha256:1", v1.ImportVerifying},
		{spooled{ranged}, "", v1.ImportUnpacking},
	} {
		registry := status.NewRegistry(nodetest.Clock(time.Now))
		j := &job{live: registry.BeginImport(imp1)}
		j.imp.Options.Checksum = c.checksum
		passes := j.newPasses(c.file)
		expect := func(step string, done, total int64) {
			t.Helper()
			if l := registry.Live()[0]; l.Step != step || l.Sent != done || l.Total != total {
				t.Errorf("got %+v, want %s at %d of %d", l, step, done, total)
			}
		}
		passes.report(100, 100)
		expect(c.first, 100, 100)
		passes.report(130, 200)
		expect(v1.ImportUnpacking, 30, 100)
		passes.fromZero().report(10, 200)
		expect(v1.ImportUnpacking, 10, 200)
	}
}
