package httpclient

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/backoff"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// trickle delivers one byte after each pause.
type trickle struct {
	ctx    context.Context
	pauses []time.Duration
}

func (t *trickle) Read([]byte) (int, error) {
	if len(t.pauses) == 0 {
		return 0, io.EOF
	}
	select {
	case <-time.After(t.pauses[0]):
		t.pauses = t.pauses[1:]
		return 1, nil
	case <-t.ctx.Done():
		return 0, t.ctx.Err()
	}
}

type slowWriter struct{}

func (slowWriter) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * time.Second / (4 << 10))
	return len(p), nil
}

func TestOnlyALackOfProgressIsAStall(t *testing.T) {
	const almost = 59 * time.Second
	for last, want := range map[time.Duration]error{almost: nil, 61 * time.Second: ErrStalled} {
		synctest.Test(t, func(t *testing.T) {
			client := &http.Client{Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
				io.Copy(slowWriter{}, r.Body) // takes 17 minutes
				body := &trickle{r.Context(), []time.Duration{almost, almost, last}}
				return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(body)}, r.Context().Err()
			})}
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://node", bytes.NewReader(make([]byte, 4<<20)))
			resp, err := Stall{Timeout: time.Minute}.Do(client, req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			time.Sleep(time.Hour) // the caller's own time does not count
			if _, err := io.ReadAll(resp.Body); !errors.Is(err, want) {
				t.Errorf("after a pause of %s: %v", last, err)
			}
		})
	}
}

func TestDialMovesPastADeadAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := errors.New("refused")
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			switch address {
			case "dead":
				<-ctx.Done()
				return nil, ctx.Err()
			case "refusing":
				return nil, refused
			}
			conn, _ := net.Pipe()
			return conn, nil
		}
		began := time.Now()
		_, err := dialFirst(t.Context(), dial, "tcp", []string{"dead", "refusing", "alive"})
		if err != nil || time.Since(began) != nextAddressDelay {
			t.Errorf("%v after %s", err, time.Since(began))
		}
		if _, err := dialFirst(t.Context(), dial, "tcp", []string{"refusing", "refusing"}); err != refused {
			t.Error(err)
		}
	})
}

func TestLookupDoesNotCountTowardTheDialTimeout(t *testing.T) {
	const timeout = time.Millisecond
	lookups := make(chan time.Duration, 100)
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		backoff.Sleep(ctx, 2*timeout)
		deadline, _ := ctx.Deadline()
		lookups <- time.Until(deadline)
		return nil, os.ErrInvalid
	}}
	_, err := Dial(&net.Dialer{Timeout: timeout, Resolver: resolver})(t.Context(), "tcp", "node.invalid.:443")
	if dns, ok := errors.AsType[*net.DNSError](err); !ok || dns.IsTimeout || <-lookups <= 0 {
		t.Errorf("the lookup ended with %v", err)
	}
}

func TestMalformedProxyVariable(t *testing.T) {
	for value, malformed := range map[string]bool{
		"proxy:3128":                    false,
		"http://u:secret%23@proxy:3128": false,
		"socks5://proxy/":               false,
		"http://u:secret#1@proxy:3128":  true,
		"http://u:12/secret@proxy:3128": true,
		"http://u:secret%@proxy:3128":   true,
		"http://proxy:3128 ":            true,
	} {
		t.Setenv("HTTPS_PROXY", value)
		if name, err := ProxyVariable("https"); name != "HTTPS_PROXY" || (err != nil) != malformed {
			t.Errorf("%q: %s, %v", value, name, err)
		}
		if !malformed {
			continue
		}
		text := ExplainProxy(&http.Request{URL: &url.URL{Scheme: "https", Host: "node"}}, io.EOF).Error()
		if !strings.Contains(text, "HTTPS_PROXY is malformed") || strings.Contains(text, "secret") {
			t.Errorf("%q: %s", value, text)
		}
	}
}

func TestRefusedTunnelNamesTheProxy(t *testing.T) {
	proxy := &url.URL{Scheme: "http", User: url.UserPassword("u", "secret"), Host: "proxy:3128"}
	for status, permanent := range map[int]bool{403: true, 407: true, 429: false, 502: false} {
		err := CheckTunnel(t.Context(), proxy, &http.Request{Host: "node:7443"}, &http.Response{StatusCode: status})
		tunnel, ok := errors.AsType[*TunnelError](err)
		if !ok || tunnel.Permanent() != permanent || !strings.HasPrefix(err.Error(), "the proxy proxy:3128 answered CONNECT node:7443") {
			t.Errorf("status %d: %v", status, err)
		}
	}
}
