package publish_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// jobs has the subtests of TestPublisher, which share its cluster.
type jobs struct {
	publish.Publisher
	ctx   context.Context
	web   string                                     // serves the files that local writes
	gate  chan struct{}                              // see sourceServer
	local func(name, content string) publish.Request // writes a file, and returns its publish as g/i/name
	first v1.Version                                 // made from the file 1.0.0
}

func named(number string) publish.Request {
	return publish.Request{Version: v1.Version{Gallery: "g", Image: "i", Name: number}}
}

func (j jobs) url(file string) v1.Import {
	return v1.Import{LUN: gallery.LUNOS, URI: j.web + "/" + file, AsIs: true}
}

// imported runs an import until it has completed or failed.
func (j jobs) imported(t *testing.T, r publish.Request, from v1.Import) v1.Version {
	t.Helper()
	result, err := j.Import(j.ctx, r, from)
	if err != nil {
		t.Fatal(err)
	}
	return j.awaitImport(t, result.Version)
}

func (j jobs) awaitImport(t *testing.T, v v1.Version) v1.Version {
	t.Helper()
	var err error
	for err == nil && len(v.Disks) == 0 && !publish.FailedImport(v) {
		if err = backoff.Sleep(j.ctx, 5*time.Millisecond); err == nil {
			v, err = j.Client.Version(j.ctx, v.Gallery, v.Image, v.Name, "")
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func (j jobs) testImport(t *testing.T) {
	checked := j.url("1.0.0")
	checked.Account = "golden"
	checked.Checksum = fmt.Sprintf("%x", sha256.Sum256(bytes.Repeat([]byte("a"), 1<<20)))
	if v := j.imported(t, named("3.0.0"), checked); !publish.SameContent(v, j.first) {
		t.Fatalf("import through the account: %+v", v)
	}

	excluded := named("3.0.0")
	excluded.Version.ExcludeFromLatest = true
	otherSum := checked
	otherSum.Checksum = fmt.Sprintf("%064d", 1)
	for name, c := range map[string]struct {
		request publish.Request
		from    v1.Import
		want    error
	}{
		"same checksum":   {named("3.0.0"), checked, nil},
		"same content":    {named("3.0.0"), j.url("1.0.0"), nil},
		"other flag":      {excluded, checked, gallery.ErrConflict},
		"other checksum":  {named("3.0.0"), otherSum, gallery.ErrConflict},
		"other content":   {named("3.0.0"), j.url("1.0.1"), gallery.ErrConflict},
		"unknown content": {named("3.0.0"), j.url("missing"), gallery.ErrConflict},
	} {
		if got, err := j.Import(j.ctx, c.request, c.from); !errors.Is(err, c.want) || err == nil && !got.Existed {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func (j jobs) testCopy(t *testing.T) {
	for run := range 2 {
		got, err := j.Copy(j.ctx, named("2.0.0"), j.first, v1.Image{})
		if err != nil || !publish.SameContent(got.Version, j.first) || got.Existed != (run == 1) {
			t.Errorf("run %d: %+v, %v", run, got, err)
		}
	}
	tagged := named("2.0.0")
	tagged.Version.Tags = map[string]string{"a": "b"}
	if _, err := j.Copy(j.ctx, tagged, j.first, v1.Image{}); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("other tags: %v", err)
	}
	other, err := j.Publish(j.ctx, j.local("2.0.1", "c"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := j.Copy(j.ctx, named("2.0.0"), other.Version, v1.Image{}); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("other source: %v", err)
	}
}

func (j jobs) testCopiedSettings(t *testing.T) {
	end := time.Date(2020, 1, 31, 0, 0, 0, 0, time.UTC)
	r := j.local("2.1.0", "a")
	r.Version.Tags, r.Version.EndOfLife = map[string]string{"Stage": "test", "commit": "abc", publish.MigratedFromTag: "x"}, &end
	source, err := j.Publish(j.ctx, r)
	if err != nil {
		t.Fatal(err)
	}
	r = named("2.1.1")
	r.Version.Tags = map[string]string{"stage": "prod"}
	for run := range 2 {
		got, err := j.Copy(j.ctx, r, source.Version, v1.Image{})
		if err != nil || fmt.Sprint(got.Tags) != "map[commit:abc stage:prod]" || got.EndOfLife == nil || !got.EndOfLife.Equal(end) {
			t.Errorf("run %d: tags %v, end of life %v, %v", run, got.Tags, got.EndOfLife, err)
		}
		source.Tags["later"] = "yes" // a repeat compares only what the request names
	}
}

func (j jobs) testInterruptedUpload(t *testing.T) {
	ctx, interrupt := context.WithCancel(j.ctx)
	defer interrupt()
	p := j.Publisher
	p.Track = func(name, path string) publish.Tracker {
		interrupt()
		return j.Track(name, path)
	}
	r := j.local("2.2.0", "i")
	_, err := p.Publish(ctx, r)
	want := "interrupted while uploading " + r.Sources[0].Path + "; run the same command again to resume"
	if err = exit.AfterSignal(ctx, err); exit.Code(err) != exit.Interrupted || err.Error() != want {
		t.Errorf("got %v, want %q", err, want)
	}
	if _, err := j.Publish(j.ctx, r); err != nil {
		t.Error(err)
	}
}

func (j jobs) testFailedImport(t *testing.T) {
	for number, correct := range map[string]func(publish.Request) (publish.Result, error){
		"4.0.0": func(r publish.Request) (publish.Result, error) {
			return publish.Result{Version: j.imported(t, r, j.url("1.0.0"))}, nil
		},
		"4.0.1": func(r publish.Request) (publish.Result, error) { return j.Publish(j.ctx, r) },
		"4.0.2": func(r publish.Request) (publish.Result, error) { return j.Copy(j.ctx, r, j.first, v1.Image{}) },
	} {
		r := named(number)
		r.Version.Tags = map[string]string{"run": "first"}
		failed := j.imported(t, r, j.url("missing"))

		if r = named(number); number == "4.0.1" {
			r = j.local(number, "a")
		}
		r.Version.ExcludeFromLatest = true
		got, err := correct(r)
		if err != nil || !publish.SameContent(got.Version, j.first) || !got.ExcludeFromLatest || got.Tags["run"] != "first" {
			t.Errorf("%s: %+v, %v", number, got, err)
		}
		if err := j.CheckNotReplaced(j.ctx, publish.Result{Version: failed}); !errors.Is(err, gallery.ErrConflict) {
			t.Errorf("%s: the first job gets %v", number, err)
		}
	}
}

// Another job creates the gallery, the definition and the version after this one has found them missing.
func (j jobs) testOvertaken(t *testing.T) {
	for content, want := range map[string]error{"a": nil, "b": gallery.ErrConflict} {
		r, rival := j.local("5.0.0", "a"), j.local("rival", content)
		r.Version.Gallery = "overtaken" + content
		r.Version.TargetRegions = []v1.TargetRegion{{Name: "west", ReplicaCount: 1}}
		rival.Version = r.Version
		r.Validate = func(v1.Version) error {
			_, err := j.Publish(j.ctx, rival)
			return err
		}
		if got, err := j.Publish(j.ctx, r); !errors.Is(err, want) || err == nil && !got.Existed {
			t.Errorf("the rival publishes %q: got %v, want %v", content, err, want)
		}
	}
}

func (j jobs) testRefused(t *testing.T) {
	r := j.local("6.0.0", "a")
	r.Version.Gallery = "refused"
	r.Bases = []string{"g/i/1.0"}
	if _, err := j.Publish(j.ctx, r); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("invalid base: %v", err)
	}
	if _, err := j.Client.Gallery(j.ctx, "refused"); !errors.Is(err, gallery.ErrNotFound) {
		t.Errorf("the gallery after a refusal that needs no upload: %v", err)
	}

	repeated := j.local("1.0.0", "a")
	repeated.Bases = r.Bases
	if _, err := j.Publish(j.ctx, repeated); err != nil {
		t.Errorf("invalid base of a version that exists: %v", err)
	}

	r.Bases, r.Sources[0].Root = nil, "another digest"
	if _, err := j.Publish(j.ctx, r); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("wrong digest: %v", err)
	}
	if _, err := j.Client.Image(j.ctx, "refused", "i"); err != nil {
		t.Errorf("the definition, which other jobs may use, after a refused upload: %v", err)
	}
}
