package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/api/v1"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/wire"
)

func TestPublishStopsAtProxyBodyLimit(t *testing.T) {
	c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "batches":
			http.Error(w, "<html>", http.StatusRequestEntityTooLarge)
		case "known", "spans":
			wire.NewWriter(w).End()
		default:
			io.WriteString(w, `{"state": "Open"}`)
		}
	}))
	request := func(context.Context, bool) (v1.UploadRequest, error) { return v1.UploadRequest{ID: "u"}, nil }
	_, _, err := c.PublishDisk(t.Context(), request, plain(strings.Repeat("disk", 128)),
		publish.Options{Pool: buffer.New(64 << 20), TempDir: t.TempDir()}, func(note string) { t.Fatal(note) })
	if !errors.Is(err, ErrRejected) || !strings.Contains(err.Error(), "client_max_body_size") {
		t.Errorf("got %v, want advice on the proxy's limit", err)
	}
}

// A batch that a proxy refuses is sent again without a new attempt, and the link remembers the refusal.
func TestPublishRepeatsOnlyTheRefusedBatch(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		var batches, opens atomic.Int64
		c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch path.Base(r.URL.Path) {
			case "batches":
				if batches.Add(1) == 1 {
					http.Error(w, "<html>", status)
					return
				}
				w.WriteHeader(http.StatusNoContent)
			case "known", "spans":
				wire.NewWriter(w).End()
			case "open":
				opens.Add(1)
				fallthrough
			default:
				io.WriteString(w, `{"state": "Open"}`)
			}
		}))
		request := func(context.Context, bool) (v1.UploadRequest, error) { return v1.UploadRequest{ID: "u"}, nil }
		o := publish.Options{Pool: buffer.New(64 << 20), TempDir: t.TempDir()}
		o.Link = o.NewLink()
		_, _, err := c.PublishDisk(t.Context(), request, plain(strings.Repeat("disk", 128)), o, func(note string) { t.Error(note) })
		if err != nil || batches.Load() != 2 || opens.Load() != 1 || o.Link.Requests(3) != 1 {
			t.Errorf("%d: %d batches in %d attempts, and a window of %d: %v", status, batches.Load(), opens.Load(), o.Link.Requests(3), err)
		}
	}
}

// A refusal narrows the window of a pull. The second try is no longer extra, so that a crowded node serves it.
func TestPullNarrowsAfterARefusal(t *testing.T) {
	var extra []string
	c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		extra = append(extra, r.Header.Get(v1.ExtraHeader))
		if len(extra) == 1 {
			w.Header().Set("Retry-After", "1")
			http.Error(w, "<html>", http.StatusTooManyRequests)
			return
		}
		wire.NewWriter(w).End()
	}))
	link := &inflight.Path{}
	for range 3 {
		defer link.Begin().End()
	}
	request := link.Begin()
	defer request.End()

	ctx := inflight.WithSlot(t.Context(), inflight.Slot{Request: request, Extra: true})
	err := c.Disk("g", "i", "1.0.0", -1).Fetch(ctx, []pull.Want{{IDs: []chunk.ID{{1}}}}, false, nil)
	if err != nil || !slices.Equal(extra, []string{"1", ""}) || link.Requests(4) != 2 {
		t.Errorf("requests marked %q, and a window of %d: %v", extra, link.Requests(4), err)
	}
}

func TestPublishResumesWithoutOptionsOrCallbacks(t *testing.T) {
	var batches atomic.Int64
	c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "batches":
			if batches.Add(1) == 1 {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(http.StatusNoContent)
		case "known", "spans":
			wire.NewWriter(w).End()
		default:
			io.WriteString(w, `{"state": "Open"}`)
		}
	}))
	if _, _, err := c.PublishDisk(t.Context(), nil, plain(strings.Repeat("disk", 128)), publish.Options{}, nil); err != nil || batches.Load() != 2 {
		t.Errorf("%d batches: %v", batches.Load(), err)
	}
}
