package feeds_test

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"loggia/api/feed"
	"loggia/fsm/command"
)

func TestRawAndISOFiles(t *testing.T) {
	r := newRig(t)
	r.commitDigests(r.publish(r.image, 1, 9))
	r.createFeed("f", true)
	r.want("f/i/i-1.0.0.raw", "", 200, "1.0.0 raw")
	r.want("f/i/i.lun9-1.0.0.iso", "", 200, "1.0.0 data raw")
	r.want("f/i/i-latest.raw", "", 302, "i-1.0.0.raw")
	r.want("f/i/i.lun9-latest.iso", "", 302, "i.lun9-1.0.0.iso")
	r.want("f/i/i-1.0.0.iso", "", 404, "not an ISO")
	r.want("f/i/i-1.0.0.iso.sha256", "", 404, "not an ISO")
	raw, iso := r.get("f/i/i-1.0.0.raw", "").Body.Bytes(), r.get("f/i/i.lun9-1.0.0.iso", "").Body.Bytes()
	r.want("f/i/i-latest.raw.sha256", "", 200, fmt.Sprintf("%x  i-latest.raw\n", sha256.Sum256(raw)))
	r.want("f/i/i-1.0.0.raw.sha512", "", 200, fmt.Sprintf("%x  i-1.0.0.raw\n", sha512.Sum512(raw)))
	r.want("f/i/i.lun9-1.0.0.iso.sha256", "", 200, fmt.Sprintf("%x  i.lun9-1.0.0.iso\n", sha256.Sum256(iso)))
}

// follow sends a request and follows its redirects with the same headers, as clients do.
func (r *rig) follow(method, path string, header http.Header) *httptest.ResponseRecorder {
	request := httptest.NewRequest(method, feed.FilesPath+path, nil)
	request.Header = header
	response := r.send(request)
	if response.Code == http.StatusFound {
		return r.follow(method, path[:strings.LastIndex(path, "/")+1]+response.Header().Get("Location"), header)
	}
	return response
}

func TestDatesNeverHideARollback(t *testing.T) {
	r := newRig(t)
	one, two := r.commitDigests(r.publish(r.image, 1)), r.commitDigests(r.publish(r.image, 2))
	r.createFeed("f", true)
	first := r.follow("GET", "f/i/i-latest.qcow2", http.Header{})
	date := first.Header().Get("Last-Modified")
	if date != two.Created.UTC().Format(http.TimeFormat) {
		t.Fatalf("Last-Modified: %q", date)
	}
	if got := r.follow("GET", "f/i/i-2.0.0.qcow2", http.Header{"If-Modified-Since": {date}}); got.Code != http.StatusNotModified {
		t.Errorf("an unchanged version: %d", got.Code)
	}
	sameTag := http.Header{"If-Modified-Since": {date}, "If-None-Match": {first.Header().Get("ETag")}}
	if got := r.follow("GET", "f/i/i-latest.qcow2", sameTag); got.Code != http.StatusNotModified {
		t.Errorf("an unchanged alias, by its ETag: %d", got.Code)
	}

	r.Apply(&command.VersionRevoke{Ref: two.Ref, Reason: "bad"})
	for _, c := range []struct {
		method, path string
		header       http.Header
	}{
		{"GET", "i-latest.qcow2", sameTag},
		{"GET", "i-latest.raw", http.Header{"If-Modified-Since": {time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)}}},
		{"GET", "i-latest.qcow2", http.Header{"If-Range": {one.Created.UTC().Format(http.TimeFormat)}, "Range": {"bytes=9-"}}},
		{"GET", "undated/i-latest.qcow2", http.Header{"If-Modified-Since": {date}}},
		{"HEAD", "i-latest.qcow2", http.Header{}},
	} {
		got := r.follow(c.method, "f/i/"+c.path, c.header)
		if h := got.Header(); got.Code != 200 || h.Get("Last-Modified") != "" || !strings.Contains(h.Get("Content-Disposition"), "i-1.0.0.") {
			t.Errorf("%+v: %d %v", c, got.Code, h)
		}
	}
	r.want("f/i/undated/i-1.0.0.qcow2.sha256", "", 200, "  i-1.0.0.qcow2\n")
}
