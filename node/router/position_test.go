package router

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
)

func TestOlderStateIsNotServed(t *testing.T) {
	for _, tc := range []struct {
		name, seen string
		leader     bool
		status     int
		position   string
	}{
		{"an earlier client", "", false, 200, ""},
		{"a first request", "none", false, 200, "c:1:11"},
		{"the same state", "c:1:10", false, 200, "c:1:11"},
		{"a newer state", "c:1:11", false, 503, ""},
		{"a state after a recovery", "c:5000:5001", false, 503, ""},
		{"another cluster", "d:1:3", false, 503, ""},
		{"another cluster, and this one has a leader", "d:1:900", true, 200, "c:1:11"},
		{"nonsense", "c:1", true, 400, ""},
	} {
		s := state.New()
		apply := func(index uint64) {
			tx := s.Begin(index, 1, time.Time{})
			state.Put(tx, &gallery.Cluster{ID: "c", Generation: 1})
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
		}
		apply(10)
		rt := New(Options{Reads: freshness{leader: tc.leader}, State: nodetest.State(s.View)})
		refuse := func(w http.ResponseWriter, r *http.Request, err error) {
			respond.Error(slog.New(slog.DiscardHandler), w, r, err)
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/galleries", nil)
		r.Header.Set(v1.MinPositionHeader, tc.seen)
		rt.monotonic(refuse, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			apply(11) // the handler may have seen this entry
			_, _ = w.Write([]byte("{}"))
		})).ServeHTTP(w, r)
		if got := w.Result().Header.Get(v1.PositionHeader); w.Code != tc.status || got != tc.position {
			t.Errorf("%s: status %d at %q, want %d at %q", tc.name, w.Code, got, tc.status, tc.position)
		}
	}
}

func TestProxiesAreToldNotToBuffer(t *testing.T) {
	for _, pattern := range []string{"GET /v1/events", "POST /v1/regions/west/verify", "POST /v1/backup"} {
		if got := ask(newLeader(&fakeAccess{}), "", pattern).Header().Get("X-Accel-Buffering"); got != "no" {
			t.Errorf("%s: X-Accel-Buffering is %q", pattern, got)
		}
	}
}

type freshness struct{ caughtUp, leader bool }

func (f freshness) CaughtUp() bool               { return f.caughtUp }
func (f freshness) Confirm(context.Context) bool { return f.leader }
