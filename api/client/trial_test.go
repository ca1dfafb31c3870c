package client

import (
	"net/http"
	"testing"
	"time"

	"loggia/api/v1"
)

// tried returns a region whose store is tested first, with no limit on the wait for that.
func tried(t *testing.T) *region {
	t.Helper()
	g := newRegion(t)
	g.direct = g.direct.disk.IfReachable()
	g.direct.trial.trialWait = time.Hour
	t.Cleanup(g.direct.Close)
	return g
}

func (g *region) want(t *testing.T, frames int, asked, followed int64) {
	t.Helper()
	came, err := g.fetch(t.Context())
	if came != frames || err != nil || g.asked.Load() != asked || g.followed.Load() != followed || g.direct.Trouble() != nil {
		t.Errorf("%d frames, %d presign requests, %d store requests, %v, trouble %v; want %d, %d, %d", came, g.asked.Load(), g.followed.Load(),
			err, g.direct.Trouble(), frames, asked, followed)
	}
}

// A reachable store is used at once, at the cost of one extra request.
func TestReachableStore(t *testing.T) {
	g := tried(t)
	g.want(t, 8, 2, 5)
	g.want(t, 8, 3, 9)
}

// An unreachable store is skipped without an error.
func TestUnreachableStore(t *testing.T) {
	for name, change := range map[string]func(g *region){
		"is gone":      func(g *region) { g.store.Close() },
		"is none":      func(g *region) { g.links = v1.Links{} },
		"is open http": func(g *region) { g.links.Origin, g.links.Insecure = "http://127.0.0.1:1", true },
	} {
		t.Run(name, func(t *testing.T) {
			g := tried(t)
			change(g)
			for range 2 {
				g.want(t, 0, 1, 0)
			}
		})
	}
	t.Run("refuses", func(t *testing.T) {
		g := tried(t)
		g.serve = func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "AccessDenied", http.StatusForbidden) }
		for range 2 {
			g.want(t, 0, 1, 1)
		}
	})
}

// Chunks without a presigned URL say nothing about the store, so the next ones are tried.
func TestATrialWithoutARange(t *testing.T) {
	g := tried(t)
	some := g.links
	g.links = v1.Links{Seconds: 300}
	g.want(t, 0, 1, 0)
	g.links = some
	g.want(t, 8, 3, 5)
}

// Reads do not wait for a slow store, and use it once it responds. Close cancels the test request.
func TestSilentStore(t *testing.T) {
	for _, answers := range []bool{true, false} {
		g := tried(t)
		g.direct.trial.trialWait = time.Millisecond
		arrived, open := make(chan struct{}, 1), make(chan struct{})
		honest := g.serve
		g.serve = func(w http.ResponseWriter, r *http.Request) {
			select {
			case arrived <- struct{}{}:
			default:
			}
			select {
			case <-open:
				honest(w, r)
			case <-r.Context().Done():
			}
		}
		if came, err := g.fetch(t.Context()); came != 0 || err != nil {
			t.Errorf("%d frames arrived, %v", came, err)
		}
		<-arrived
		if !answers {
			g.direct.Close()
			continue
		}
		close(open)
		g.direct.trial.work.Wait()
		g.want(t, 8, 2, 5)
	}
}
