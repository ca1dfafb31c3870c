package migrate

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestExportedBlob(t *testing.T) {
	content := bytes.Repeat([]byte("abc"), 4<<20)
	for name, test := range map[string]struct {
		busy           int32 // responses
		expired        string
		newETag, fails string
		grants         int
	}{
		"throttled":     {busy: 1, grants: 1},
		"expired":       {expired: "0", grants: 2},
		"changed":       {expired: "0", newETag: "x", grants: 2, fails: "has changed"},
		"still refused": {expired: "01", grants: 2, fails: "renew the refused SAS URL"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			var reading atomic.Bool
			srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				sig := r.URL.Query().Get("sig")
				w.Header().Set("X-Ms-Blob-Type", "PageBlob")
				w.Header().Set("ETag", `"1`+map[string]string{"1": test.newETag}[sig]+`"`)
				switch {
				case r.Header.Get("If-Match") != "" || r.URL.Query().Has("comp"):
					w.WriteHeader(http.StatusBadRequest)
				case requests.Add(1) <= test.busy:
					w.WriteHeader(http.StatusServiceUnavailable)
				case reading.Load() && strings.Contains(test.expired, sig):
					w.WriteHeader(http.StatusForbidden)
				default:
					http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
				}
			}))
			defer srv.Close()
			var grants []exchange
			for i := range test.grants {
				grants = append(grants, exchange{"POST /d/beginGetAccess", 200, fmt.Sprintf(`{"accessSAS": "%s/d?sig=%d"}`, srv.URL, i), nil})
			}
			a, _ := scripted(t, grants...)
			a.roots = x509.NewCertPool()
			a.roots.AddCert(srv.Certificate())
			blob := &exportedBlob{ctx: t.Context(), azure: a, id: "/d"}
			defer blob.close()
			if _, err := blob.renew(nil); err != nil {
				t.Fatal(err)
			}
			reading.Store(true)
			if test.fails != "" {
				if _, err := blob.ReadAt(make([]byte, 1), 0); !strings.Contains(fmt.Sprint(err), test.fails) {
					t.Errorf("got %v, want %q", err, test.fails)
				}
				return
			}
			var readers sync.WaitGroup // they share one renewal
			for off := 0; off < len(content); off += 4 << 20 {
				readers.Go(func() {
					got := make([]byte, 4<<20)
					if _, err := blob.ReadAt(got, int64(off)); err != nil || !bytes.Equal(got, content[off:off+len(got)]) {
						t.Errorf("at %d: wrong data, %v", off, err)
					}
				})
			}
			readers.Wait()
		})
	}
}
