package sas

import (
	"errors"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"loggia/node/nodetest"
)

func TestOnlyKnownOperationsAreServed(t *testing.T) {
	s := signer(t, 1)
	downloads := Handler(s, &shelf{data: []byte("the disk")}, server, nodetest.Clock(func() time.Time { return now }),
		slog.New(slog.DiscardHandler))
	upload := Upload{Size: 1024, Extents: func(int64, int64, func(int64, int64) error) error { return nil }}
	for _, c := range []struct{ method, query, previous, code string }{
		{"GET", "comp=pagelist", "https://example.org/earlier", "UnsupportedHeader"},
		{"GET", "comp=pagelist&prevsnapshot=2020-01-01T00:00:00Z", "", "UnsupportedQueryParameter"},
		{"GET", "comp=pagelist&Snapshot=2020-01-01T00:00:00Z", "", "UnsupportedQueryParameter"},
		{"GET", "snapshot=2020-01-01T00:00:00Z", "", "UnsupportedQueryParameter"},
		{"HEAD", "versionid=1", "", "UnsupportedQueryParameter"},
		{"GET", "restype=container&comp=list", "", "UnsupportedQueryParameter"},
		{"GET", "comp=blocklist", "", "InvalidQueryParameterValue"},
		{"HEAD", "COMP=tags", "", "InvalidQueryParameterValue"},
		{"GET", "comp=metadata", "", "InvalidQueryParameterValue"},
		{"GET", "comp=pagelist&comp=blocklist", "", "InvalidQueryParameterValue"},
		{"HEAD", "timeout=901", "", ""},
		{"HEAD", "comp=metadata", "", ""},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(c.method, Path+token(s, time.Hour)+"?format=raw&"+c.query, nil)
		r.Header.Set("X-Ms-Previous-Snapshot-Url", c.previous)
		downloads.ServeHTTP(w, r)
		if w.Header().Get("X-Ms-Error-Code") != c.code || (w.Code == 200) != (c.code == "") || strings.HasPrefix(w.Body.String(), "the disk") {
			t.Errorf("download %+v: got %d %s", c, w.Code, w.Body)
		}
		if err := upload.serve(httptest.NewRecorder(), r, nil); errors.As(err, new(*blobError)) != (c.code != "") {
			t.Errorf("upload %+v: got %v", c, err)
		}
	}
}

func TestDownloadOperation(t *testing.T) {
	for query, want := range map[string]string{"": "", "format=VHD": "", "format=qcow2": "refused",
		"comp=PageList&maxresults=10000&timeout=30": "pagelist"} {
		got, err := downloadOperation(httptest.NewRequest("GET", "/?"+query, nil))
		if err != nil {
			got = "refused"
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", query, got, want)
		}
	}
}
