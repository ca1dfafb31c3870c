package connection

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/internal/progress"
)

func TestServiceLoginRenewsWithTheCurrentTokenFile(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if jwt := r.FormValue("client_assertion"); jwt != "a.b.expired" {
			fmt.Fprintf(w, `{"access_token":"for %s","expires_in":3600}`, jwt)
			return
		}
		http.Error(w, `{"error":"invalid_client","error_description":"expired"}`, http.StatusUnauthorized)
	}))
	defer node.Close()
	down := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer down.Close()
	dir := t.TempDir()
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	var warnings strings.Builder
	c := &Settings{Log: progress.Writer{Out: &warnings}, Context: t.Context(), Addresses: []string{down.URL, node.URL},
		CACert: write("ca", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})))}
	next := func(jwt string) string {
		token, _ := c.serviceToken(ServiceCredentials{ClientID: "ci", TokenFile: write("jwt", jwt)})
		return token
	}
	if first, cached := next("a.b.1"), next("a.b.2"); first != "for a.b.1" || cached != first {
		t.Fatalf("got %q, then %q", first, cached)
	}
	if left := time.Until(c.session.renewAt); left > 30*time.Minute {
		t.Errorf("the renewal is in %s", left)
	}
	c.session.renewAt = time.Time{}
	next("a.b.expired")
	if kept := next("a.b.expired"); kept != "for a.b.1" || strings.Count(warnings.String(), "warning") != 1 {
		t.Errorf("after a failed renewal: %q, %q", kept, warnings.String())
	}
	c.session.renewAt = time.Time{}
	if renewed := next("a.b.3"); renewed != "for a.b.3" {
		t.Errorf("renewed as %q", renewed)
	}
}
