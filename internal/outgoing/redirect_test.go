package outgoing

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// No address in this test is dialed: the fake dialer always connects to the test's own server.
func TestPublicRedirects(t *testing.T) {
	public, private := [4]byte{93, 184, 216, 34}, [4]byte{10, 1, 2, 3}
	for name, c := range map[string]struct {
		target  string
		address [4]byte // of the target's name
		off     bool
		want    string // in the error
	}{
		"public":                  {target: "https://mirror.example.com/d", address: public},
		"not turned on":           {target: "https://mirror.example.com/d", address: public, off: true, want: "imports.public_redirects"},
		"plain HTTP":              {target: "http://mirror.example.com/d", address: public, want: "from https to http"},
		"name in listed networks": {target: "https://mirror.example.com/d", address: private, want: "not a public address"},
		"name of loopback":        {target: "https://mirror.example.com/d", address: [4]byte{127, 0, 0, 1}, want: "not a public address"},
		"private address":         {target: "https://10.1.2.3/d", address: public, want: "not a public address"},
		"credentials":             {target: "https://user:SECRET@mirror.example.com/d", address: public, want: "credentials"},
	} {
		t.Run(name, func(t *testing.T) {
			var answer atomic.Pointer[[4]byte]
			answer.Store(&private) // the allowed origin is in a listed network
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Host == "example.com" {
					answer.Store(&c.address)
					http.Redirect(w, r, c.target, http.StatusFound)
					return
				}
				w.Header().Set("ETag", `"one"`)
				http.ServeContent(w, r, "", time.Time{}, strings.NewReader("the bytes"))
			}))
			defer server.Close()
			roots := x509.NewCertPool()
			roots.AddCert(server.Certificate())
			var dials atomic.Int32
			client, err := New(Options{CA: roots, Resolver: resolver(&answer),
				Policy: Policy{Allow: []string{"https://example.com"}, Networks: []string{"10.0.0.0/8", "127.0.0.0/8"}, PublicRedirects: !c.off},
				Dial: func(context.Context, string) (net.Conn, error) {
					dials.Add(1)
					return net.Dial("tcp", server.Listener.Addr().String())
				}})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			if _, err := client.Open(t.Context(), "https://mirror.example.com/d", 1<<20, t.TempDir(), nil); !errors.Is(err, ErrForbidden) {
				t.Errorf("without a redirect: %v", err)
			}
			f, err := client.Open(t.Context(), "https://example.com/d", 1<<20, t.TempDir(), nil)
			if c.want == "" && err == nil {
				_, err = f.ReadAt(make([]byte, 9), 0)
			}
			if c.want == "" && err != nil || c.want != "" && (!Permanent(err) || !strings.Contains(err.Error(), c.want) || dials.Load() != 1) {
				t.Errorf("got %v after %d connections, want %q", err, dials.Load(), c.want)
			}
		})
	}
}

func TestPublicRedirectThroughProxyNeedsLookup(t *testing.T) {
	noDNS := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, io.EOF }}
	proxy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the proxy was asked") }))
	defer proxy.Close()
	through := newTransport(&rules{publicOnly: true}, Options{Resolver: noDNS,
		Proxy: func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) }})
	if _, err := through.RoundTrip(httptest.NewRequest(http.MethodGet, "https://mirror.test/d", nil)); err == nil {
		t.Error("a host with an unknown address was allowed")
	}
}

func TestCheckNamesAllMissingSettings(t *testing.T) {
	err := client(t, Policy{}).Check("https://10.1.2.3/d?sig=SECRET", "https://sums.example.org/SUMS")
	for _, want := range []string{"https://10.1.2.3 and https://sums.example.org to imports.allow", "10.1.2.3/32 to imports.networks"} {
		if !errors.Is(err, ErrForbidden) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestMalformedRedirectKeepsQueryOut(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "/%zz?"+r.URL.RawQuery)
		w.WriteHeader(http.StatusFound)
	}))
	defer server.Close()
	_, err := client(t, Policy{Allow: []string{server.URL}, Networks: loopback}).ReadAll(t.Context(), server.URL+"/x?sig=SECRET", 10)
	if err == nil || strings.Contains(err.Error(), "SECRET") {
		t.Errorf("got %v", err)
	}
}

func TestGzipFileWithContentEncoding(t *testing.T) {
	file := gzipped([]byte("the disk"))
	for name, body := range map[string][]byte{"labeled": file, "compressed again": gzipped(file)} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Encoding", "gzip")
			_, _ = w.Write(body)
		}))
		defer server.Close()
		f, err := client(t, Policy{Allow: []string{server.URL}, Networks: loopback}).Open(t.Context(), server.URL+"/d.raw.gz?x", 1<<20, t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if got, _ := io.ReadAll(io.NewSectionReader(f, 0, f.Size())); !bytes.Equal(got, file) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestStat(t *testing.T) {
	var modified atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead { // like a presigned URL
			w.WriteHeader(http.StatusForbidden)
			return
		}
		http.ServeContent(w, r, "", time.Unix(modified.Load(), 0), strings.NewReader("the bytes"))
	}))
	defer server.Close()
	c := client(t, Policy{Allow: []string{server.URL}, Networks: loopback})
	stat := func(age time.Duration) Info {
		modified.Store(time.Now().Add(-age).Unix())
		info, err := c.Stat(t.Context(), server.URL+"/d")
		if err != nil || info.Size != 9 {
			t.Fatal(info, err)
		}
		return info
	}
	if info := stat(-time.Hour); info.Validator != "" {
		t.Error("a time that has not passed identifies the file")
	}
	old, current := stat(2*time.Hour), stat(time.Hour)
	f, err := c.Open(t.Context(), server.URL+"/d", 1<<20, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if f.Matches(old.Validator) || !f.Matches(current.Validator) {
		t.Errorf("validators: %v, then %v", old, current)
	}
}
