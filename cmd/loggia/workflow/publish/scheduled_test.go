package publish_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
)

func (j jobs) testScheduled(t *testing.T) {
	r := named("8.0.0")
	r.FailIfExists = true
	j.imported(t, r, j.url("missing"))
	j.imported(t, r, j.url("1.0.0"))
	repeat := func(when string, want error) {
		t.Helper()
		local := j.local("8.0.0", "a")
		local.FailIfExists = r.FailIfExists
		_, published := j.Publish(j.ctx, local)
		_, imported := j.Import(j.ctx, r, j.url("1.0.0"))
		_, copied := j.Copy(j.ctx, r, j.first, v1.Image{})
		if !errors.Is(published, want) || !errors.Is(imported, want) || !errors.Is(copied, want) {
			t.Errorf("%s: publish: %v; import: %v; copy: %v", when, published, imported, copied)
		}
	}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	set := func(number string) {
		must(j.Client.SetChannel(j.ctx, "g", "i", "stable", v1.ChannelRequest{Version: number}, client.Precondition{}))
	}
	rollBack := func() {
		must(j.Client.RollbackChannel(j.ctx, "g", "i", "stable", v1.ChannelRollback{}, client.Precondition{}))
	}

	repeat("with the flag", gallery.ErrConflict)
	r.FailIfExists = false
	set("1.0.0")
	rollout := v1.WaveRolloutRequest{Version: "8.0.0", Waves: []string{"100%"}, Soak: "1h"}
	abort := func() { must(j.Client.AbortRollout(j.ctx, "g", "i", "stable", client.Precondition{})) }
	for _, end := range []func(){abort, rollBack} {
		must(j.Client.StartRollout(j.ctx, "g", "i", "stable", rollout, client.Precondition{}))
		repeat("during a rollout", nil)
		end()
		repeat("after an aborted rollout", gallery.ErrConflict)
	}
	set("8.0.0")
	rollBack()
	repeat("after a rollback", gallery.ErrConflict)
	set("8.0.0")
	repeat("released again", nil)
	set("1.0.0")
	repeat("set to a lower version", gallery.ErrConflict)
	rollBack()
	repeat("after a rollback to it", nil)

	must(j.Publish(j.ctx, j.local("8.0.2", "h")))
	rollout.Version = "8.0.2"
	must(j.Client.StartRollout(j.ctx, "g", "i", "stable", rollout, client.Precondition{}))
	repeat("during the rollout of a hotfix", gallery.ErrConflict)
	set("8.0.2")
	repeat("after a hotfix", gallery.ErrConflict)
	restored := j.local("8.0.0", "a")
	if _, err := j.Estimate(j.ctx, restored); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("a dry run after a hotfix: %v", err)
	}
	restored.AllowLeft = true
	must(j.Publish(j.ctx, restored))
	for i := range gallery.MaxChannelHistory {
		set([]string{"1.0.0", "8.0.2"}[i%2])
	}
	repeat("after more moves than the history keeps", gallery.ErrConflict)
	must(nil, j.Client.DeleteChannel(j.ctx, "g", "i", "stable", client.Precondition{}))
	must(nil, j.Client.DeleteVersion(j.ctx, "g", "i", "8.0.2", client.Precondition{}))
	must(j.Client.RevokeVersion(j.ctx, "g", "i", "8.0.0", "defect"))
	repeat("revoked", gallery.ErrRevoked)
	must(j.Estimate(j.ctx, j.local("8.0.1", "a"))) // its base is revoked
}

// Each second repeat has a URL that does not work, so it passes only without a download.
func (j jobs) testComparedOnce(t *testing.T) {
	repeat := func(number, file, content string) error {
		from := j.url(file)
		from.Checksum = fmt.Sprintf("%x", sha256.Sum256(bytes.Repeat([]byte(content), 1<<20)))
		_, err := j.Import(j.ctx, named(number), from)
		return err
	}
	j.imported(t, named("8.1.0"), j.url("1.0.0"))
	for _, file := range []string{"1.0.0", "missing"} {
		t.Setenv("XDG_CACHE_HOME", t.TempDir())
		if err := repeat("8.1.0", file, "a"); err != nil {
			t.Errorf("%s on a new machine: %v", file, err)
		}
	}
	j.lock(t, j.imported(t, named("8.1.1"), j.url("1.0.0")), "ReadOnly")
	for _, files := range [][2]string{{"1.0.0", "1.0.1"}, {"missing", "missing"}} {
		if err := repeat("8.1.1", files[0], "a"); err != nil {
			t.Errorf("%s under a lock: %v", files[0], err)
		}
		if err := repeat("8.1.1", files[1], "b"); !strings.Contains(fmt.Sprint(err), "different content") {
			t.Errorf("%s with other content: %v", files[1], err)
		}
	}
}

func (j jobs) testComparedOnceWithoutChecksum(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	type step struct {
		content, etag string
		downloads     int32
		want          error
	}
	var current atomic.Pointer[step]
	var downloads atomic.Int32
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			downloads.Add(1)
		}
		w.Header().Set("ETag", current.Load().etag)
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(strings.Repeat(current.Load().content, 1<<20)))
	}))
	defer web.Close()
	j.imported(t, named("8.2.0"), j.url("1.0.0"))
	for _, s := range []step{
		{"a", `"1"`, 1, nil}, {"a", `"1"`, 0, nil},
		{"b", `"2"`, 1, gallery.ErrConflict}, {"b", `"2"`, 0, gallery.ErrConflict},
		{"a", "", 1, nil}, {"b", "", 1, gallery.ErrConflict},
	} {
		current.Store(&s)
		_, err := j.Import(j.ctx, named("8.2.0"), v1.Import{LUN: gallery.LUNOS, URI: web.URL, AsIs: true})
		if n := downloads.Swap(0); n != s.downloads || !errors.Is(err, s.want) {
			t.Errorf("%+v: got %d downloads and %v", s, n, err)
		}
	}
}
