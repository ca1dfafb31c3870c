package console

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"loggia/gallery"
)

type issuerViews struct {
	Views
	issuers map[string]*gallery.Issuer
}

func (v issuerViews) Issuer(name string) *gallery.Issuer { return v.issuers[name] }

// The console's browser tests cover a login that succeeds, with a real provider.
func TestFailedOIDCLoginsStartNoSession(t *testing.T) {
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/token" {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error":"invalid_grant"}`)
			return
		}
		fmt.Fprintf(w, `{"issuer":"%[1]s","authorization_endpoint":"%[1]s/auth","token_endpoint":"%[1]s/token"}`, "https://"+r.Host)
	}))
	defer provider.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})
	b := newBrowser(t)
	b.Views = issuerViews{issuers: map[string]*gallery.Issuer{
		"corp":      {URL: provider.URL, ClientID: "console", CACert: ca},
		"untrusted": {URL: provider.URL, ClientID: "console"},
	}}
	post := func(step, body string, status int, text string) []byte {
		t.Helper()
		w := b.send("POST", "/ui/auth/oidc/"+step, body)
		if w.Code != status || !strings.Contains(w.Body.String(), text) {
			t.Fatalf("%s %s: got %d %s, want %d %q", step, body, w.Code, w.Body, status, text)
		}
		return w.Body.Bytes()
	}
	post("start", `{"Issuer":"other"}`, 404, "no OIDC provider")
	post("start", `{"Issuer":"untrusted"}`, 503, "cannot reach")
	var started struct{ URL string }
	if err := json.Unmarshal(post("start", `{"Issuer":"corp"}`, 200, provider.URL+"/auth"), &started); err != nil {
		t.Fatal(err)
	}
	target, err := url.Parse(started.URL)
	if err != nil || target.Query().Get("redirect_uri") != "https://node/ui/callback" {
		t.Fatalf("the browser is sent to %s: %v", started.URL, err)
	}
	finish := fmt.Sprintf(`{"Code":"expired","State":%q}`, target.Query().Get("state"))
	post("finish", `{"Code":"expired","State":"other"}`, 401, "not started in this browser")
	post("finish", finish, 401, "invalid_grant")
	post("finish", finish, 401, "not started in this browser")
	if w := b.send("GET", "/ui/api/v1/x", ""); w.Code != http.StatusUnauthorized {
		t.Errorf("the API responds with %d", w.Code)
	}
}
