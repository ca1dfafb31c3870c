package outgoing

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func download(t *testing.T, c *Client, url string) ([]byte, error) {
	f, err := c.Open(t.Context(), url, 1<<20, t.TempDir(), nil)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
}

func serveRanges(w http.ResponseWriter, r *http.Request, etag string, body []byte) {
	w.Header().Set("ETag", `"`+etag+`"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

func startSource(t *testing.T, handler http.HandlerFunc) (*Client, string) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return client(t, Policy{Allow: []string{server.URL}, Networks: loopback}), server.URL
}

func gzipped(data []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(data)
	_ = w.Close()
	return out.Bytes()
}

func TestContentEncodings(t *testing.T) {
	want := content(1000)
	for _, test := range []struct {
		coding string
		body   []byte
		err    error
	}{
		{"aws-chunked", want, nil},
		{"gzip", gzipped(want), nil},
		{"X-Gzip, aws-chunked", gzipped(want), nil},
		{"gzip", gzipped(want)[:500], io.ErrUnexpectedEOF},
		{"gzip", gzipped(make([]byte, 2<<20)), ErrTooLarge},
		{"br", want, ErrContent},
	} {
		c, url := startSource(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Encoding", test.coding)
			serveRanges(w, r, "one", test.body)
		})
		if got, err := download(t, c, url); !errors.Is(err, test.err) || err == nil && !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes, %v; want %v", test.coding, len(got), err, test.err)
		}
	}
}

func TestLongRedirect(t *testing.T) {
	for length, want := range map[int]error{8000: nil, 40_000: ErrInvalid} {
		c, url := startSource(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RawQuery == "" {
				http.Redirect(w, r, "/?token="+strings.Repeat("x", length), http.StatusFound)
				return
			}
			serveRanges(w, r, "one", []byte("image"))
		})
		if got, err := download(t, c, url); !errors.Is(err, want) || err == nil && string(got) != "image" {
			t.Errorf("%d bytes: got %q, %v; want %v", length, got, err, want)
		}
	}
}

func TestMirrorsWithDifferentETags(t *testing.T) {
	var requests atomic.Int32
	c, url := startSource(t, func(w http.ResponseWriter, r *http.Request) {
		serveRanges(w, r, fmt.Sprint(requests.Add(1)%2), []byte("image"))
	})
	if _, err := download(t, c, url); !errors.Is(err, ErrChanged) || Permanent(err) {
		t.Fatalf("first attempt: %v", err)
	}
	if got, err := download(t, c, url); err != nil || string(got) != "image" {
		t.Errorf("second attempt: %q, %v", got, err)
	}
}

func TestProxy(t *testing.T) {
	_, proxyURL := startSource(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect || r.Header.Get("Proxy-Authorization") == "" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		serveRanges(w, r, "one", []byte("proxied"))
	})
	_, source := startSource(t, func(w http.ResponseWriter, r *http.Request) { serveRanges(w, r, "one", []byte("direct")) })
	named := strings.Replace(source, "127.0.0.1", "images.corp.test", 1)
	secure := strings.Replace(source, "http", "https", 1)
	var address atomic.Pointer[[4]byte]
	address.Store(&[4]byte{127, 0, 0, 1})
	for _, test := range []struct {
		url               string
		noProxy, networks []string
		want              string // empty: forbidden
	}{
		{named, nil, loopback, "proxied"},
		{named, []string{"orp.test"}, loopback, "proxied"},
		{named, []string{".Corp.test"}, loopback, "direct"},
		{source, []string{"127.0.0.0/8"}, loopback, "direct"},
		{named, nil, nil, ""},
		{source, nil, nil, ""},
		{source, []string{"127.0.0.1"}, nil, ""},
		{proxyURL, nil, loopback, ""},
		{secure, nil, loopback, ""},
	} {
		proxy, err := ParseProxy(strings.Replace(proxyURL, "://", "://user:password@", 1), test.noProxy)
		if err != nil {
			t.Fatal(err)
		}
		policy := Policy{Allow: []string{source, named, secure}, Networks: test.networks}
		c, err := New(Options{Policy: policy, Proxy: proxy, Resolver: resolver(&address)})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := download(t, c, test.url); string(got) != test.want || errors.Is(err, ErrForbidden) != (test.want == "") {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
		c.Close()
	}
	for address, noProxy := range map[string][]string{"user:password@host:1": nil, "": {"a"}, proxyURL: {"a,b"}} {
		if _, err := ParseProxy(address, noProxy); err == nil || strings.Contains(err.Error(), "password") {
			t.Errorf("%q, %q: got %v", address, noProxy, err)
		}
	}
}

func TestValidatorIncludesETagWithoutRedirect(t *testing.T) {
	var build atomic.Int32
	c, url := startSource(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/redirect" {
			http.Redirect(w, r, "/direct", http.StatusFound)
			return
		}
		w.Header().Set("ETag", fmt.Sprintf(`"%d"`, build.Load()))
		http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader("image"))
	})
	for path, wantSame := range map[string]bool{"/direct": false, "/redirect": true} {
		before, err1 := c.Stat(t.Context(), url+path)
		build.Add(1)
		after, err2 := c.Stat(t.Context(), url+path)
		f, err3 := c.Open(t.Context(), url+path, 1<<20, t.TempDir(), nil)
		if err := errors.Join(err1, err2, err3); err != nil {
			t.Fatal(err)
		}
		if (before == after) != wantSame || f.Matches(before.Validator) != wantSame || !f.Matches(after.Validator) {
			t.Errorf("%s: %v, then %v", path, before, after)
		}
		f.Close()
	}
}
