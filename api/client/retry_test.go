package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

type failure func(*http.Request) (*http.Response, error)

func dialError(err error) failure {
	return func(*http.Request) (*http.Response, error) { return nil, err }
}

func responseOf(h http.HandlerFunc) failure {
	return func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		h(w, r)
		return w.Result(), nil
	}
}

func cutResponse(status int) failure {
	return func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: status,
			Header: http.Header{"Content-Type": {"application/json"}, v1.PositionHeader: {"c:1:1"}},
			Body:   io.NopCloser(io.MultiReader(strings.NewReader(`{"`), iotest.ErrReader(syscall.ECONNRESET)))}, nil
	}
}

// restarting is a node that has a failure until it is back.
type restarting struct {
	failure failure
	back    time.Time
	keys    map[string]bool // the idempotency keys received
	notes   []string
}

func (n *restarting) RoundTrip(r *http.Request) (*http.Response, error) {
	n.keys[r.Header.Get(v1.RequestIDHeader)] = true
	if time.Now().Before(n.back) {
		return n.failure(r)
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{v1.PositionHeader: {"c:1:1"}},
		Body: io.NopCloser(strings.NewReader(`{"type": "done", "access_token": "t"}`))}, nil
}

func (n *restarting) Notef(format string, args ...any) {
	n.notes = append(n.notes, fmt.Sprintf(format, args...))
}

const testRetryTimeout = 20 * time.Second

func restartingNode(t *testing.T, f failure, downtime time.Duration) (*Client, *restarting) {
	n := &restarting{failure: f, back: time.Now().Add(downtime), keys: map[string]bool{}}
	c, err := New(Options{Addresses: []string{"https://node"}, RetryTimeout: testRetryTimeout, Notifier: n})
	if err != nil {
		t.Fatal(err)
	}
	c.http.Transport = n
	return c, n
}

func errOf[T any](_ T, err error) error { return err }

func TestCallsOutlastARestart(t *testing.T) {
	calls := map[string]func(context.Context, *Client) error{
		"read":   func(ctx context.Context, c *Client) error { return errOf(c.Gallery(ctx, "g")) },
		"write":  func(ctx context.Context, c *Client) error { return c.DeleteGallery(ctx, "g", Precondition{}) },
		"upload": func(ctx context.Context, c *Client) error { return errOf(c.OpenUpload(ctx, v1.UploadRequest{})) },
		"backup": func(ctx context.Context, c *Client) error { return errOf(c.Backup(ctx)) },
		"scrub": func(ctx context.Context, c *Client) error {
			return c.Check(ctx, "west", v1.CheckRequest{}, func(v1.CheckEvent) error { return nil })
		},
		"login": func(ctx context.Context, c *Client) error {
			_, _, err := c.LoginWithSecret(ctx, "id", "secret")
			return err
		},
	}
	for failureName, f := range map[string]failure{
		"refused": dialError(syscall.ECONNREFUSED), "closed": dialError(io.EOF), "proxy": responseOf(failingProxy(502)),
		"starting": func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/adfs/oauth2/token" {
				return responseOf(failingProxy(503))(r)
			}
			return responseOf(failingNode(gallery.ErrUnavailable))(r)
		},
		"cut response": cutResponse(200), "cut error": cutResponse(404),
	} {
		for name, call := range calls {
			if failureName == "cut response" && (name == "backup" || name == "scrub") { // a stream is not repeated
				continue
			}
			synctest.Test(t, func(t *testing.T) {
				c, node := restartingNode(t, f, 10*time.Second)
				if err := call(t.Context(), c); err != nil || len(node.keys) != 1 || len(node.notes) != 1 {
					t.Errorf("%s, %s: %v, with the keys %v and the notes %q", name, failureName, err, node.keys, node.notes)
				}
			})
		}
	}
}

func TestCallsShareTheTimeoutOfAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, node := restartingNode(t, dialError(syscall.ECONNREFUSED), time.Hour)
		began := time.Now()
		for range 5 {
			if err := c.DeleteGallery(t.Context(), "g", Precondition{}); gallery.KindOf(err) != gallery.ErrUnavailable {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took.Round(time.Second) != testRetryTimeout || len(node.notes) != 1 {
			t.Errorf("failed after %s, with the notes %q", took, node.notes)
		}
		for _, downtime := range []time.Duration{0, 10 * time.Second} { // a success ends the outage
			node.back = time.Now().Add(downtime)
			if _, err := c.Gallery(t.Context(), "g"); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestWrongSettingsAreNotRetried(t *testing.T) {
	for _, cause := range []error{&net.DNSError{IsNotFound: true}, &tls.CertificateVerificationError{Err: io.EOF}, tls.RecordHeaderError{}} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := restartingNode(t, dialError(cause), time.Second)
			if _, err := c.Gallery(t.Context(), "g"); !errors.Is(err, gallery.ErrUnavailable) {
				t.Errorf("%T: %v", cause, err)
			}
		})
		if badAddress(errors.Join(cause, syscall.ECONNREFUSED)) {
			t.Errorf("%T at one address ends the wait for another", cause)
		}
	}
}

func TestRetriesEndWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := restartingNode(t, dialError(syscall.ECONNREFUSED), time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Gallery(ctx, "g"); !errors.Is(err, gallery.ErrUnavailable) {
			t.Errorf("after a deadline: %v", err)
		}
		ctx, cancel = context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if _, err := c.Gallery(ctx, "g"); !errors.Is(err, context.Canceled) {
			t.Errorf("after an interruption: %v", err)
		}
	})
}

func TestUploadResumesAfterAResetInItsChunkList(t *testing.T) {
	c, _ := restartingNode(t, cutResponse(200), time.Hour)
	if err := c.Remote("id").Known(t.Context(), nil); !resumable(err) {
		t.Error(err)
	}
}
