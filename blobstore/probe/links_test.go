package probe

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
)

// presigningStore presigns URLs for a mock service.
type presigningStore struct {
	*memory.Store
	url string
}

func (l presigningStore) Presign(_ context.Context, key string, _, _ int64, _ time.Duration) (blobstore.PresignedURL, error) {
	return blobstore.PresignedURL{Origin: l.url, Path: "/" + key}, nil
}

// Presigned URLs must be disabled for a service that serves a range other than the signed one.
func TestLaxLinks(t *testing.T) {
	const signed = "bytes=100-149"
	for name, c := range map[string]struct {
		answers func(asked string) bool
		want    bool
	}{
		"busy, strict": {func(asked string) bool { return asked == signed }, true},
		"busy, lax":    {func(string) bool { return true }, false},
		"strict":       {func(asked string) bool { return asked == signed }, true},
		"lax":          {func(string) bool { return true }, false},
		"no shorter":   {func(asked string) bool { return asked == signed || asked == "bytes=0-0" }, false},
		"no link":      {func(string) bool { return false }, false},
		"other range":  {func(asked string) bool { return asked != signed }, false},
	} {
		s := presigningStore{Store: memory.New(nil, 0)}
		var seen sync.Map
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// The first request for each range is throttled, which says nothing about its signature.
			if _, repeated := seen.LoadOrStore(r.Header.Get("Range"), true); !repeated && strings.HasPrefix(name, "busy") {
				http.Error(w, "SlowDown", http.StatusServiceUnavailable)
				return
			}
			if !c.answers(r.Header.Get("Range")) {
				http.Error(w, "SignatureDoesNotMatch", http.StatusForbidden)
				return
			}
			body, err := s.Get(r.Context(), r.URL.Path[1:], 0, -1)
			if err != nil {
				http.Error(w, err.Error(), http.StatusNotFound)
				return
			}
			defer body.Close()
			var b bytes.Buffer
			_, _ = b.ReadFrom(body) // memory does not fail
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b.Bytes()))
		}))
		s.url = srv.URL
		a, err := Probe(t.Context(), s, withoutWaits())
		srv.Close()
		if err != nil || a.Links != c.want {
			t.Errorf("%s: found %v, %v; want %v", name, a.Links, err, c.want)
		}
	}
}
