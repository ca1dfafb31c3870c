package sas

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/admission"
)

func TestOnlyCompleteBodiesAreWritten(t *testing.T) {
	limiter := func() *admission.Limiter { return admission.New(admission.Options{Capacity: 1}) }
	b, memory := PageBlobs{TempDir: t.TempDir(), spooled: limiter(), bodiless: limiter()}, limiter()
	for _, c := range []struct {
		length int64
		end    error
		want   string // the body that is used, or the error code
	}{{5, io.EOF, "pages"}, {0, io.EOF, ""}, {9, io.ErrUnexpectedEOF, "InvalidInput"},
		{-1, io.EOF, "MissingContentLengthHeader"}, {maxPageWrite + 1, io.EOF, "RequestBodyTooLarge"}} {
		r := httptest.NewRequest("PUT", "/", io.MultiReader(strings.NewReader("pages"), iotest.ErrReader(c.end)))
		r.ContentLength = c.length
		w, r := respond.Watch(httptest.NewRecorder(), r, admission.Owner{})
		got, refusal := "", new(blobError)
		err := b.withBody(w, r, memory, func(body []byte) error { got += string(body); return nil })
		if errors.As(err, &refusal) {
			got, err = got+refusal.Code, nil
		}
		if files, _ := os.ReadDir(b.TempDir); err != nil || got != c.want || len(files) > 0 {
			t.Errorf("%+v: got %q, %v; %d temporary files", c, got, err, len(files))
		}
		if held := b.spooled.Held() + b.bodiless.Held() + memory.Held(); held > 0 {
			t.Fatalf("%+v: %d slots are still held", c, held)
		}
	}
}

// echoPeers respond with the request's body, except for the node "down".
type echoPeers struct{}

func (echoPeers) Forward(_ *http.Request, to gallery.NodeID, body []byte) (*http.Response, error) {
	if to == "down" {
		return nil, errors.New("connection refused")
	}
	return &http.Response{StatusCode: 201, Header: http.Header{"Etag": {string(to)}},
		Body: io.NopCloser(strings.NewReader(string(body)))}, nil
}

func TestForwardSkipsUnreachableNodes(t *testing.T) {
	b := PageBlobs{Peers: echoPeers{}}
	w, r := httptest.NewRecorder(), httptest.NewRequest("PUT", "/", nil)
	err := b.forward(w, r, []gallery.NodeID{"down", "first", "second"}, []byte("pages"))
	if err != nil || w.Code != 201 || w.Header().Get("ETag") != "first" || w.Body.String() != "pages" {
		t.Errorf("%d %v %q, %v", w.Code, w.Header(), w.Body, err)
	}
	var refusal *blobError
	if err := b.forward(w, r, []gallery.NodeID{"down"}, nil); !errors.As(err, &refusal) || refusal.Code != "ServerBusy" {
		t.Errorf("no node responds: %v", err)
	}
}

func TestErrorsHaveBlobAPIStatuses(t *testing.T) {
	for err, status := range map[error]int{
		gallery.ErrNotFound: 403, gallery.ErrUnauthenticated: 401, gallery.ErrForbidden: 403, gallery.ErrLocked: 409,
		admission.ErrBusy: 503, gallery.ErrNoLeader: 503, errors.New("write /private/path"): 500,
	} {
		w := httptest.NewRecorder()
		writeBlobError(w, err, slog.New(slog.DiscardHandler))
		body, code := w.Body.String(), w.Header().Get("X-Ms-Error-Code")
		if w.Code != status || !strings.Contains(body, "<Code>"+code+"</Code>") || strings.Contains(body, "private") {
			t.Errorf("%v: %d %s", err, w.Code, body)
		}
	}
}
