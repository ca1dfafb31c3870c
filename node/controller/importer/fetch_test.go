package importer

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/node/config"
)

func web(t *testing.T, c config.Imports) *Web {
	t.Helper()
	c.MaxSize = 1 << 20
	w, err := NewWeb(c, func() gallery.SubscriptionID { return "s" }, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	})
	return w
}

func fetch(t *testing.T, w *Web, i gallery.Import) ([]byte, error) {
	t.Helper()
	f, err := w.Open(t.Context(), &i, t.TempDir(), nil)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
}

// A storage account gives access to the URLs below its prefix and to nothing else.
func TestAccounts(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"x"`)
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(r.URL.Path))
	}))
	defer srv.Close()
	const id = "/subscriptions/s/resourceGroups/g/providers/Microsoft.Storage/storageAccounts/"
	w := web(t, config.Imports{Networks: []string{"127.0.0.0/8"}, Accounts: map[string]config.Account{"Golden": {URL: srv.URL + "/golden"}}})
	if got, err := fetch(t, w, gallery.Import{URI: srv.URL + "/golden/a", Account: id + "golden"}); err != nil || string(got) != "/golden/a" {
		t.Errorf("got %q, %v", got, err)
	}
	for name, i := range map[string]gallery.Import{
		"beside the prefix":       {URI: srv.URL + "/goldener/a", Account: id + "golden"},
		"an unknown account":      {URI: srv.URL + "/golden/a", Account: id + "other"},
		"without the account":     {URI: srv.URL + "/golden/a"},
		"of another subscription": {URI: srv.URL + "/golden/a", Account: "/subscriptions/t/resourceGroups/g/providers/Microsoft.Storage/storageAccounts/golden"},
		"another origin":          {URI: "https://example.org/golden/a", Account: id + "golden"},
		"a prefix in disguise":    {URI: srv.URL + "@evil.example/golden/a", Account: id + "golden"},
	} {
		if _, err := fetch(t, w, i); !errors.Is(err, outgoing.ErrForbidden) {
			t.Errorf("%s: got %v, want %v", name, err, outgoing.ErrForbidden)
		}
	}
}

// An HTTPS server needs a certificate from a trusted CA, and imports.ca_file adds one.
func TestServerCertificateIsVerified(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "golden") }))
	srv.Config.ErrorLog = log.New(io.Discard, "", 0) // hides the logs of refused handshakes
	srv.StartTLS()
	defer srv.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	c := config.Imports{Allow: []string{srv.URL}, Networks: []string{"127.0.0.0/8"}}
	var unknown x509.UnknownAuthorityError
	if _, err := fetch(t, web(t, c), gallery.Import{URI: srv.URL + "/a"}); !errors.As(err, &unknown) {
		t.Errorf("without ca_file: got %v, want an unknown authority", err)
	}
	c.CAFile = ca
	if got, err := fetch(t, web(t, c), gallery.Import{URI: srv.URL + "/a"}); err != nil || string(got) != "golden" {
		t.Errorf("with ca_file: got %q, %v", got, err)
	}
}

// Each error maps to the reason that an operator sees, and is either temporary or permanent.
func TestReasons(t *testing.T) {
	for _, test := range []struct {
		err    error
		reason gallery.Reason
		final  bool
	}{
		{outgoing.ErrForbidden, gallery.ReasonSourceForbidden, true}, {outgoing.ErrMissing, gallery.ReasonSourceMissing, true}, {outgoing.ErrChanged, gallery.ReasonUnreachable, false},
		{context.DeadlineExceeded, gallery.ReasonUnreachable, false}, {&gallery.Error{Kind: gallery.ErrUnavailable}, gallery.ReasonStoreUnavailable, false},
		{io.ErrUnexpectedEOF, gallery.ReasonUnreachable, false},
	} {
		if reason, final := reasonOf(test.err); reason != test.reason || final != test.final {
			t.Errorf("%v: got %s, %v; want %s, %v", test.err, reason, final, test.reason, test.final)
		}
	}
}
