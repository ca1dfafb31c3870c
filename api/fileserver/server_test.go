package fileserver

import (
	"bytes"
	"context"
	"crypto"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/budget"
)

func sourceOf(tenant gallery.TenantID, content []byte) Source {
	return Source{Tenant: tenant, Check: func() error { return nil }, Open: func(context.Context) (File, error) {
		return File{ReaderAt: bytes.NewReader(content), Size: int64(len(content)), Name: "d.raw", ETag: "tag"}, nil
	}}
}

func newServer() *Server { return NewServer(budget.UsualNode(), slog.New(slog.DiscardHandler)) }

func get() *http.Request { return httptest.NewRequest("GET", "/", nil) }

func send(server *Server, w http.ResponseWriter, r *http.Request, source Source) error {
	d, err := server.Open(w, r, source)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Send()
}

func TestRanges(t *testing.T) {
	for _, c := range []struct {
		ranges, ifRange, body string
		status                int
	}{{"", "", "0123", 200}, {"bytes=1-2", `"tag"`, "12", 206}, {"bytes=1-2", `"old"`, "0123", 200}, {"bytes=0-0,2-2", "", "0123", 200}} {
		w, r := httptest.NewRecorder(), get()
		r.Header.Set("Range", c.ranges)
		r.Header.Set("If-Range", c.ifRange)
		err := send(newServer(), w, r, sourceOf("a", []byte("0123")))
		if err != nil || w.Code != c.status || w.Body.String() != c.body {
			t.Errorf("%+v: %d %q, %v", c, w.Code, w.Body, err)
		}
	}
}

func TestSHA256ResumesAfterAFailure(t *testing.T) {
	content, server, checks := bytes.Repeat([]byte("abc"), maxBlock), newServer(), 0
	source := sourceOf("a", content)
	source.Check = func() error {
		if checks++; checks == 3 {
			return gallery.ErrForbidden
		}
		return nil
	}
	for _, want := range []error{gallery.ErrForbidden, nil} {
		d, err := server.Open(httptest.NewRecorder(), get(), source)
		if err != nil {
			t.Fatal(err)
		}
		sum, err := d.Checksum(crypto.SHA256)
		if d.Close(); err == nil && [sha256.Size]byte(sum) != sha256.Sum256(content) {
			t.Errorf("wrong digest %x", sum)
		}
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// stalledClient reads nothing, so writes block until their deadline is in the past.
type stalledClient struct {
	*httptest.ResponseRecorder
	expired context.Context
	expire  func()
}

func (c stalledClient) Write([]byte) (int, error) {
	<-c.expired.Done()
	return 0, io.ErrClosedPipe
}

func (c stalledClient) SetWriteDeadline(at time.Time) error {
	if !at.IsZero() && at.Before(time.Now()) {
		c.expire()
	}
	return nil
}

func TestStalledDownloadsKeepNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer()
		ctx, stop := context.WithCancel(t.Context())
		var stalled sync.WaitGroup
		for range 1821 { // all that one tenant gets
			expired, expire := context.WithCancel(ctx)
			stalled.Go(func() {
				_ = send(server, stalledClient{httptest.NewRecorder(), expired, expire}, get(), sourceOf("a", []byte("x")))
			})
		}
		synctest.Wait()
		for _, c := range []struct {
			tenant gallery.TenantID
			wait   time.Duration
		}{{"b", 0}, {"a", admission.StallTimeout}} {
			began := time.Now()
			err := send(server, httptest.NewRecorder(), get(), sourceOf(c.tenant, []byte("x")))
			if err != nil || time.Since(began) != c.wait {
				t.Errorf("tenant %s: %v after %v", c.tenant, err, time.Since(began))
			}
		}
		stop()
		stalled.Wait()
	})
}

func TestAnonymousReadersLeaveSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer()
		fill := func(tenant gallery.TenantID, anonymous bool) (held int) {
			source := sourceOf(tenant, nil)
			for source.Anonymous = anonymous; ; held++ {
				if _, err := server.Open(httptest.NewRecorder(), get(), source); err != nil {
					return held
				}
			}
		}
		a, b := fill("a", true), fill("b", true)
		all := a + b + fill("c", true) + fill("d", true) + fill("e", true)
		if own := fill("a", false); a != 1366 || b < 128 || all != 1536 || own < 400 {
			t.Errorf("anonymous readers hold %d slots, %d of tenant a and %d of b; a itself gets %d", all, a, b, own)
		}
	})
}

func TestFailedOpenReleasesItsSlots(t *testing.T) {
	server, source := newServer(), sourceOf("a", nil)
	source.Anonymous, source.Check = true, func() error { return gallery.ErrForbidden }
	if _, err := server.Open(httptest.NewRecorder(), get(), source); err == nil || server.downloads.Held()+server.anonymous.Held() > 0 {
		t.Errorf("%d slots are held after %v", server.downloads.Held(), err)
	}
}
