package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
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
