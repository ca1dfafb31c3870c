package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/httpclient"
)

func (f failure) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func askingToWait(seconds int, h http.HandlerFunc) failure {
	return responseOf(func(w http.ResponseWriter, r *http.Request) {
		h(pausingWriter{w, seconds}, r)
	})
}

type pausingWriter struct {
	http.ResponseWriter
	seconds int
}

func (w pausingWriter) WriteHeader(status int) {
	w.Header().Set("Retry-After", fmt.Sprint(w.seconds))
	w.ResponseWriter.WriteHeader(status)
}

func twoAddresses(t *testing.T, transport http.RoundTripper) *Client {
	c, err := New(Options{Addresses: []string{"https://a.invalid", "https://b.invalid"}, RetryTimeout: testRetryTimeout})
	if err != nil {
		t.Fatal(err)
	}
	c.http.Transport = transport
	return c
}

var repeatingCalls = map[string]func(context.Context, *Client) error{
	"write": func(ctx context.Context, c *Client) error { return c.DeleteGallery(ctx, "g", Precondition{}) },
	"watch": func(ctx context.Context, c *Client) error {
		return c.Watch(ctx, "", func(v1.Event) error { return nil })
	},
	"pull": func(ctx context.Context, c *Client) error { return errOf(c.Disk("g", "i", "1.0.0", -1).Tree(ctx)) },
	"login": func(ctx context.Context, c *Client) error {
		_, _, err := c.LoginWithSecret(ctx, "id", "secret")
		return err
	},
}

func TestRetryAfterIsHonored(t *testing.T) {
	for name, call := range repeatingCalls {
		for i, h := range []http.HandlerFunc{failingProxy(429), failingProxy(503), failingNode(gallery.ErrLimit)} {
			synctest.Test(t, func(t *testing.T) {
				last, requests := time.Time{}, 0
				c, _ := restartingNode(t, func(r *http.Request) (*http.Response, error) {
					if time.Since(last) < 8*time.Second {
						t.Errorf("%s %d: repeated after %s", name, i, time.Since(last))
					}
					last, requests = time.Now(), requests+1
					return askingToWait(8, h)(r)
				}, time.Hour)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := call(ctx, c); err == nil || requests < 3 || name == "write" && requests > 3 {
					t.Errorf("%s %d: %v after %d requests", name, i, err, requests)
				}
			})
		}
	}
}

func TestRetryAfterConcernsOneAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, b := restartingNode(t, dialError(syscall.ECONNREFUSED), 5*time.Second)
		requests := 0
		c := twoAddresses(t, failure(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "b.invalid" {
				return b.RoundTrip(r)
			}
			requests++
			return askingToWait(3600, failingProxy(503))(r)
		}))
		if _, err := c.Gallery(t.Context(), "g"); err != nil || requests != 1 {
			t.Errorf("%v after %d requests", err, requests)
		}
	})
}

func TestWrongCAIsNotRepeated(t *testing.T) {
	for name, call := range repeatingCalls {
		synctest.Test(t, func(t *testing.T) {
			c, began := twoAddresses(t, dialError(&tls.CertificateVerificationError{Err: io.EOF})), time.Now()
			if err := call(t.Context(), c); !Misconfigured(err) || time.Since(began) > 0 {
				t.Errorf("%s: %v after %s", name, err, time.Since(began))
			}
		})
	}
}

func TestWrongProxyPasswordIsSentOnce(t *testing.T) {
	var logins atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		logins.Add(1)
		w.WriteHeader(http.StatusProxyAuthRequired)
	}))
	defer proxy.Close()
	transport := &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) }}
	limitProxyLogins(transport)
	c := twoAddresses(t, transport)
	for name, call := range repeatingCalls {
		if err := call(t.Context(), c); !errors.Is(err, gallery.ErrUnavailable) || !Misconfigured(err) || logins.Load() != 1 {
			t.Errorf("%s: %v after %d logins", name, err, logins.Load())
		}
	}
}

// losingOnce returns a client whose first request gets first, and whose others get retry.
func losingOnce(t *testing.T, first, retry failure) *Client {
	return twoAddresses(t, failure(func(r *http.Request) (*http.Response, error) {
		defer func() { first = retry }()
		return first(r)
	}))
}

func TestLostResponseOutlivesTheRetry(t *testing.T) {
	for i, retry := range []failure{responseOf(failingNode(gallery.ErrNotFound)), responseOf(failingNode(gallery.ErrUnauthenticated)),
		responseOf(failingProxy(403)), askingToWait(60, failingNode(gallery.ErrLimit)), dialError(&httpclient.TunnelError{Status: 407})} {
		for j, first := range []failure{cutResponse(200), responseOf(failingProxy(504)), (&dying{ids: map[string]bool{}}).RoundTrip} {
			synctest.Test(t, func(t *testing.T) {
				err := losingOnce(t, first, retry).DeleteGallery(t.Context(), "g", Precondition{})
				if gallery.KindOf(err) != gallery.ErrUnknownOutcome {
					t.Errorf("loss %d, retry %d: %v", j, i, err)
				}
			})
		}
	}
}

func TestRepeatedARMDeletionSucceeds(t *testing.T) {
	gone := responseOf(failingNode(gallery.ErrNoGroup))
	for status, want := range map[int]error{504: nil, 503: gallery.ErrNotFound} {
		c := losingOnce(t, responseOf(failingProxy(status)), gone)
		if _, err := c.ARM(t.Context(), ARMRequest{Method: remove, Path: "/subscriptions/s/resourceGroups/g"}, nil); !errors.Is(err, want) {
			t.Errorf("after status %d: %v", status, err)
		}
	}
}
