//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/seeded"
)

// eventReceiver is a CloudEvents webhook that can be down.
type eventReceiver struct {
	down     atomic.Bool
	received sync.Map // by sequence number
}

func (h *eventReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var batch []struct{ Data gallery.Event }
	if h.down.Load() || r.Header.Get("Authorization") != "Bearer hook-secret" || json.NewDecoder(r.Body).Decode(&batch) != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	for _, e := range batch {
		h.received.Store(e.Data.Sequence, e.Data.ComputeHash() == e.Data.Hash)
	}
}

func awaitEvent(t *testing.T, u user, filter ...string) (newest gallery.Event) {
	t.Helper()
	eventually(t, fmt.Sprint("an event for ", filter), func() error {
		events := read[[]gallery.Event](t, u, append([]string{"activity", "--limit", "1"}, filter...)...)
		if len(events) == 0 {
			return gallery.ErrNotFound
		}
		newest = events[0]
		return nil
	})
	return newest
}

func awaitText(t *testing.T, file, text string) {
	t.Helper()
	eventually(t, text+" in "+file, func() error {
		if content, _ := os.ReadFile(file); !strings.Contains(string(content), text) {
			return gallery.ErrNotFound
		}
		return nil
	})
}

func TestProtectionAndActivity(t *testing.T) {
	t.Parallel()
	dir, receiver := t.TempDir(), &eventReceiver{}
	hook := httptest.NewServer(receiver)
	t.Cleanup(hook.Close)
	saveText(t, dir+"/token", "hook-secret\n")
	s := startServersWith(t, []string{"a", "b", "c"}, nil, fmt.Sprintf(`collection: {grace: 0s}
activity:
  destinations:
  - {name: file, file: %s/audit.jsonl}
  - {name: hook, webhook: {url: '%s/?key=hook-secret', token_file: %[1]s/token}}
`, dir, hook.URL))
	s.bootstrap(t)
	b := s.at("b")
	b.ok(t, "activity", "export", "create", "own", "--destination", "file")
	b.ok(t, "activity", "export", "create", "all", "--destination", "hook", "--cluster")
	first := awaitEvent(t, b).Sequence
	disk := image(t, dir+"/disk.raw", 2, seeded.Seed(t))
	b.ok(t, "publish", disk, "g/i/1.0.0", "--regions", "b")

	t.Run("locks", func(t *testing.T) {
		b.ok(t, "lock", "create", "no change", "g/i", "--level", "ReadOnly")
		b.ok(t, "lock", "create", "no change", "g/i", "--notes", "keeps the level")
		b.fails(t, 5, []string{"no change"}, "publish", disk, "g/i/2.0.0")
		b.fails(t, 5, []string{"no change"}, "version", "delete", "g/i/1.0.0")
		b.fails(t, 5, []string{"ScopeLocked"}, "resource-group", "delete", "default", "--recursive")
		b.fails(t, 3, nil, "lock", "delete", "no change", "g")
		b.ok(t, "lock", "delete", "no change", "g/i")
		awaitEvent(t, b, "g/i/2.0.0", "--status", "failed")
		e := awaitEvent(t, b, "g/i/1.0.0", "--status", "failed")
		if e.Code != "ScopeLocked" || e.Address != "127.0.0.1" || e.Caller != "admin" || e.CorrelationID == "" {
			t.Errorf("the refusal is logged as %+v", e)
		}
	})
	t.Run("restore after garbage collection", func(t *testing.T) {
		b.ok(t, "gallery", "update", "g", "--soft-delete-days", "3")
		b.ok(t, "publish", image(t, dir+"/other.raw", 2, seeded.Seed(t)+1), "g/i/3.0.0", "--regions", "b")
		b.ok(t, "version", "delete", "g/i/1.0.0")
		b.ok(t, "version", "delete", "g/i/3.0.0")
		b.ok(t, "version", "purge", "g/i/3.0.0")
		b.fails(t, 3, nil, "pull", "g/i/1.0.0", "-o", dir+"/pulled.raw")
		if list := read[[]v1.DeletedVersion](t, b, "version", "list-deleted", "g/i"); len(list) != 1 ||
			list[0].Expires.Sub(list[0].Deleted).Hours() != 72 {
			t.Errorf("deleted versions: %+v", list)
		}
		_, before := objects(t, s.home("b")+"/store")
		eventually(t, "the purged version's bytes to be freed", func() error {
			b.ok(t, "operator", "collect", "--region", "b", "--purge")
			if _, after := objects(t, s.home("b")+"/store"); after >= before {
				return fmt.Errorf("%d of %d bytes are left", after, before)
			}
			return nil
		})
		b.fails(t, 3, []string{"purged"}, "version", "restore", "g/i/3.0.0")
		b.ok(t, "version", "restore", "g/i/1.0.0")
		b.ok(t, "pull", "g/i/latest", "-o", dir+"/pulled.raw")
		same(t, dir+"/pulled.raw", disk)
		awaitEvent(t, b, "g/i/1.0.0", "--category", "DataAccess")
	})
	t.Run("denied requests", func(t *testing.T) {
		p, nobody := s.join(t, "nobody")
		nobody.fails(t, 4, nil, "gallery", "delete", "g", "--address", s.address("b"))
		nobody.fails(t, 4, nil, "activity")
		b.with("LOGGIA_TOKEN=wrong-secret").fails(t, 4, nil, "gallery", "list")
		if e := awaitEvent(t, b, "g", "--caller", "nobody"); e.Category != "Security" || e.Operation != "Microsoft.Compute/galleries/delete" {
			t.Errorf("logged as %+v", e)
		}
		awaitEvent(t, b, "--scope", "/providers/Loggia.Identity", "--category", "Security")
		all := b.ok(t, "activity", "--limit", "1000", "-o", "json")
		for _, secret := range []string{p.ClientSecret, nobody.value("LOGGIA_TOKEN"), s.vars["LOGGIA_TOKEN"], "-secret"} {
			if strings.Contains(all, secret) {
				t.Errorf("the log contains %q", secret)
			}
		}
	})
	t.Run("delivery across a leader change", func(t *testing.T) {
		follower := start(t, dir+"/followed", "activity", "g", "--follow", "--address", s.address("a")+","+s.address("b"),
			"--cacert", s.vars["LOGGIA_CACERT"], "--token", s.vars["LOGGIA_TOKEN"])
		defer follower.kill(t)
		awaitText(t, dir+"/followed", "galleries/write")
		receiver.down.Store(true)
		leader := s.leader(t, "b")
		a := newARM(t, &s.cluster, leader)
		locks := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/providers/Microsoft.Authorization/locks/"
		for i := range gallery.EventsPerSegment { // fills a segment with few Raft entries
			a.want(204, "", "DELETE", fmt.Sprint(locks, i), nil)
		}
		last := awaitEvent(t, b, "--scope", fmt.Sprint(locks, gallery.EventsPerSegment-1)).Sequence
		s.daemons[leader].kill(t)
		receiver.down.Store(false)
		eventually(t, "every event at the webhook", func() error {
			for n := first; n <= last; n++ {
				if intact, _ := receiver.received.Load(n); intact != true {
					return fmt.Errorf("event %d: %v", n, intact)
				}
			}
			return nil
		})
		s.begin(leader)
		s.ready(t, leader)
		b.ok(t, "lock", "create", "afterwards", "g")
		awaitText(t, dir+"/followed", "locks/afterwards")
		awaitText(t, dir+"/audit.jsonl", "locks/afterwards")
		if strings.Contains(loadText(t, dir+"/audit.jsonl"), "Loggia.Identity") || strings.Contains(loadText(t, s.home(leader)+"/log"), "hook-secret") {
			t.Error("the subscription's export has cluster events, or the server log has the webhook's secret")
		}
	})
	t.Run("repair, backup and restore", func(t *testing.T) {
		files, _ := filepath.Glob(s.home("b") + "/node/activity/*.seg")
		if len(files) != 1 {
			t.Fatalf("segments: %q", files)
		}
		saveText(t, files[0], "damaged")
		want := awaitEvent(t, b, "g/i/1.0.0", "--status", "failed", "--category", "Administrative")
		b.ok(t, "operator", "backup", dir+"/backup")
		for _, d := range s.daemons {
			d.kill(t)
		}
		if err := os.RemoveAll(s.home("a") + "/node"); err != nil {
			t.Fatal(err)
		}
		s.ok(t, "operator", "restore", dir+"/backup", "--config", s.conf["a"])
		s.begin("a")
		s.ready(t, "a")
		if v := read[v1.ActivityVerified](t, s.user, "activity", "verify"); v.First != 1 || v.Events <= gallery.EventsPerSegment {
			t.Errorf("verified %+v", v)
		}
		if got := awaitEvent(t, s.user, "--correlation-id", want.CorrelationID); got.Hash != want.Hash {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
