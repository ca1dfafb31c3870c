package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/httpclient"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
	"loggia/transfer/wire"
)

func silentNode(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func TestSilentAddressIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := clientFor(t, silentNode, healthyNode), time.Now()
		if _, err := c.Gallery(t.Context(), "g"); err != nil || time.Since(began) != stallTimeout {
			t.Errorf("read: %v after %s", err, time.Since(began))
		}
		c, began = clientFor(t, silentNode), time.Now()
		err := c.DeleteGallery(t.Context(), "g", Precondition{})
		if !errors.Is(err, httpclient.ErrStalled) || errors.Is(err, context.Canceled) || time.Since(began) > 3*stallTimeout {
			t.Errorf("write: %v after %s", err, time.Since(began))
		}
	})
}

func TestLongPollIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clientFor(t, func(w http.ResponseWriter, r *http.Request) {
			_ = backoff.Sleep(r.Context(), 45*time.Second)
			respond.JSON(w, http.StatusOK, v1.AgentSyncResult{})
		})
		c.stallTimeout = time.Second
		if _, err := c.SyncAgent(t.Context(), v1.AgentSync{WaitSeconds: 45}); err != nil {
			t.Error(err)
		}
	})
}

// statusClosed makes an abortable transport fail as if the connection had been closed.
const statusClosed = 444

type abortable struct{ http.RoundTripper }

func (a abortable) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := a.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == statusClosed {
		return nil, io.EOF
	}
	return resp, nil
}

func TestSlowCallWaitsWhileANodeWorks(t *testing.T) {
	const work = 100 * stallTimeout
	answering := func(state v1.RequestState) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { respond.JSON(w, http.StatusOK, state) }
	}
	mostly := func(fail http.HandlerFunc) http.HandlerFunc {
		var requests atomic.Int64
		return func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1)%3 != 0 {
				fail(w, r)
				return
			}
			answering(v1.RequestState{Running: true})(w, r)
		}
	}
	closing := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(statusClosed) }
	for name, tc := range map[string]struct {
		state http.HandlerFunc
		took  time.Duration
	}{
		"working":              {answering(v1.RequestState{Running: true}), work},
		"receiving slowly":     {answering(v1.RequestState{Running: true, BlockedSeconds: 5}), work},
		"waiting for the body": {answering(v1.RequestState{Running: true, BlockedSeconds: 59}), stallTimeout},
		"some are closed":      {mostly(closing), work},
		"some are silent":      {mostly(silentNode), work},
		"some are refused":     {mostly(failingNode(gallery.ErrUnavailable)), work},
		"all are closed":       {closing, stallTimeout * 14 / 10},
		"lost":                 {answering(v1.RequestState{}), stallTimeout},
		"frozen":               {silentNode, stallTimeout * 3 / 2},
		"a proxy responds":     {failingNode(gallery.ErrNotFound), slowCall*stallTimeout + stallTimeout*4/10},
	} {
		synctest.Test(t, func(t *testing.T) {
			var tracked atomic.Value
			c := clientFor(t, func(w http.ResponseWriter, r *http.Request) {
				if id, asks := strings.CutPrefix(r.URL.Path, "/v1/requests/"); asks {
					if id != tracked.Load() {
						t.Errorf("%s: asked for %q", name, id)
					}
					tc.state(w, r)
					return
				}
				tracked.Store(r.URL.Query().Get(v1.TrackParam))
				_ = backoff.Sleep(r.Context(), work)
				respond.JSON(w, http.StatusOK, v1.Upload{})
			})
			c.http.Transport = abortable{c.http.Transport}
			began := time.Now()
			_, err := c.CommitUpload(t.Context(), "u", v1.UploadCommit{})
			if took := time.Since(began); took != tc.took || (err == nil) != (took == work) || err != nil && !resumable(err) {
				t.Errorf("%s: %v after %s, want %s", name, err, took, tc.took)
			}
		})
	}
}

func TestPublishNamesAProxysTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var notes []string
		c := clientFor(t, func(w http.ResponseWriter, r *http.Request) {
			switch path := r.URL.Path; {
			case strings.HasSuffix(path, "/batches") && len(notes) < 3:
				time.Sleep(8 * time.Second)
				w.WriteHeader(http.StatusGatewayTimeout)
			case strings.HasSuffix(path, "/batches"):
				w.WriteHeader(http.StatusNoContent)
			case r.Method == get:
				wire.NewWriter(w).End()
			default:
				respond.JSON(w, http.StatusOK, v1.Upload{State: "Open"})
			}
		})
		request := func(context.Context, bool) (v1.UploadRequest, error) { return v1.UploadRequest{ID: "u"}, nil }
		_, _, err := c.PublishDisk(t.Context(), request, plain(strings.Repeat("disk", 128)),
			publish.Options{Pool: buffer.New(64 << 20), TempDir: t.TempDir()}, func(note string) { notes = append(notes, note) })
		if err != nil || len(notes) != 3 || !strings.Contains(notes[2], "after 8s, which suggests that a proxy has a time limit") {
			t.Errorf("%v, with the notes %q", err, notes)
		}
	})
}
