package publish_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"loggia/agent/localimage"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/dev"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/transfer/image"
	transfer "loggia/transfer/publish"
)

type sentBytes struct{ total *int64 }

func (sentBytes) Progress(transfer.Progress)        {}
func (sentBytes) Note(string)                       {}
func (s sentBytes) Done(r transfer.Result, _ error) { *s.total += r.SentStored }

func TestPublisher(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	files := t.TempDir()
	gate := make(chan struct{})
	web := httptest.NewServer(sourceServer(files, gate))
	defer web.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	request := func(name, content string) publish.Request {
		path := filepath.Join(files, name)
		must(os.WriteFile(path, bytes.Repeat([]byte(content), 1<<20), 0o600))
		disks, err := localimage.Open(ctx, path, image.Options{AsIs: true})
		must(err)
		t.Cleanup(func() { disks[0].Close() })
		return publish.Request{Version: v1.Version{Gallery: "g", Image: "i", Name: name},
			Sources: []publish.Source{{LUN: gallery.LUNOS, Path: path, Disk: disks[0]}}}
	}
	options := dev.Options{Regions: "west", Zones: 1, Log: io.Discard, LogLevel: "error", GCPeriod: time.Hour,
		ImportOrigins: []string{web.URL}, Accounts: []string{"golden=" + web.URL}, ImportNetworks: []string{"127.0.0.0/8"}}
	must(dev.Run(ctx, options, func(cluster dev.Cluster) error {
		defer stop()
		cl, err := cluster.Client()
		must(err)
		defer cl.Close()
		var sent int64
		p := publish.Publisher{Client: cl, Track: func(_, _ string) publish.Tracker { return sentBytes{&sent} }}

		first := request("1.0.0", "a")
		invalid := first
		invalid.Version.Priority = "urgent"
		if _, err := p.Publish(ctx, invalid); !errors.Is(err, gallery.ErrInvalid) || sent != 0 {
			t.Errorf("invalid priority: %v after %d bytes", err, sent)
		}
		estimate, err := p.Estimate(ctx, first)
		must(err)
		v, err := p.Publish(ctx, first)
		must(err)
		if v.Location != "west" || sent == 0 || estimate.Regions[0].Bytes != sent {
			t.Errorf("published in %q, sent %d bytes, estimated %+v", v.Location, sent, estimate)
		}
		sent = 0
		if again, err := p.Publish(ctx, first); err != nil || again.ID != v.ID || !again.Existed || again.Cured || sent != 0 {
			t.Errorf("repeated publish: %v after %d bytes", err, sent)
		}
		if estimate, err = p.Estimate(ctx, first); err != nil || estimate.Regions[0].Bytes != 0 {
			t.Errorf("estimate of a repeated publish: %+v, %v", estimate, err)
		}
		other := request("1.0.1", "b")
		other.Version.Name = "1.0.0"
		if _, err := p.Publish(ctx, other); !errors.Is(err, gallery.ErrConflict) || sent != 0 {
			t.Errorf("other content: %v after %d bytes", err, sent)
		}

		j := jobs{Publisher: p, ctx: ctx, web: web.URL, gate: gate, local: request, first: v.Version}
		t.Run("import", j.testImport)
		t.Run("copy", j.testCopy)
		t.Run("copy of tags and end of life", j.testCopiedSettings)
		t.Run("interrupted upload", j.testInterruptedUpload)
		t.Run("failed import", j.testFailedImport)
		t.Run("retried import", j.testRetriedImport)
		t.Run("inherited settings", j.testInheritedSettings)
		t.Run("scheduled", j.testScheduled)
		t.Run("compared once", j.testComparedOnce)
		t.Run("compared once without a checksum", j.testComparedOnceWithoutChecksum)
		t.Run("kept failed import", j.testKeptFailedImport)
		t.Run("encoded source", j.testEncodedSource)
		t.Run("copy onto the same bytes", j.testCopyOntoSameBytes)
		t.Run("overtaken", j.testOvertaken)
		t.Run("refused", j.testRefused)
		return nil
	}))
}
