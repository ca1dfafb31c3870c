//go:build full

package e2e

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
)

// strictProvider requires a client secret like Google, an exact redirect URL like Dex, and sends 200 groups like
// Entra ID. It doubles as an HTTP proxy: its signing key and the file at /image are served only to proxy requests.
func strictProvider(t *testing.T, redirect, imageFile string) *httptest.Server {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	encode := base64.RawURLEncoding.EncodeToString
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		self, proxied := "http://"+r.Host, r.URL.IsAbs()
		w.Header().Set("Content-Type", "application/json")
		switch path := r.URL.Path; {
		case path == "/.well-known/openid-configuration":
			fmt.Fprintf(w, `{"issuer":"%[1]s","jwks_uri":"%[1]s/keys","authorization_endpoint":"%[1]s/auth",
				"token_endpoint":"%[1]s/token"}`, self)
		case path == "/keys" && proxied:
			fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, encode(key.Public().(ed25519.PublicKey)))
		case path == "/image" && proxied:
			w.Header().Set("ETag", fmt.Sprintf(`"%d"`, time.Now().UnixNano())) // another mirror each time
			w.Header().Set("Content-Encoding", "aws-chunked")
			http.ServeFile(w, r, imageFile)
		case path == "/auth" && r.FormValue("redirect_uri") == redirect:
			query := url.Values{"state": {r.FormValue("state")}, "code": {r.FormValue("nonce")}}
			http.Redirect(w, r, redirect+"?"+query.Encode(), http.StatusFound)
		case path == "/token" && r.PostFormValue("client_secret") == "desktop-secret":
			groups := []string{"builders"}
			for i := range 199 {
				groups = append(groups, fmt.Sprintf("%0150d", i))
			}
			claims, _ := json.Marshal(map[string]any{"iss": self, "aud": "cli", "sub": "alice", "groups": groups,
				"nonce": r.PostFormValue("code"), "exp": time.Now().Add(time.Hour).Unix()})
			token := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(claims)
			fmt.Fprintf(w, `{"access_token":"x","id_token":"%s.%s"}`, token, encode(ed25519.Sign(key, []byte(token))))
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(server.Close)
	return server
}

func TestLoginAndImportThroughProxy(t *testing.T) {
	t.Parallel()
	redirect := "http://" + strings.Replace(port(t), "127.0.0.1", "localhost", 1) + "/done"
	disk := image(t, filepath.Join(t.TempDir(), "disk"), 2, 1)
	provider := strictProvider(t, redirect, disk)
	s := startServersWith(t, []string{"a"}, nil, fmt.Sprintf(
		"issuers: {proxy: '%[1]s'}\nimports: {proxy: '%[1]s', allow: ['%[1]s'], networks: [127.0.0.1/32]}\n", provider.URL))

	s.ok(t, "acl", "issuer", "add", "corp", "--url", provider.URL, "--client-id", "cli",
		"--client-secret", "desktop-secret", "--group-claim", "groups", "--auto-create")
	s.ok(t, "acl", "principal", "create", "builders", "--kind", "group", "--issuer", "corp", "--subject", "builders")
	alice := user{environment(t.TempDir(), "LOGGIA_ADDRESS="+s.address("a"), "LOGGIA_CACERT="+s.value("LOGGIA_CACERT"))}
	alice.fails(t, 2, []string{"--redirect-url"}, "login", "--browser", "--redirect-url", "done")
	running := alice.login(t, "--browser", "--redirect-url", redirect)
	resp, err := provider.Client().Get(running.line(t, "open"))
	if err != nil {
		t.Fatal(err)
	}
	page(t, resp)
	if code, output := running.ended(); code != 0 {
		t.Fatalf("exit %d: %s", code, output)
	}
	if me := read[v1.Identity](t, alice, "whoami"); len(me.Groups) != 1 {
		t.Errorf("got %+v, want one group", me)
	}

	s.ok(t, "import", provider.URL+"/image", "g/i/1.0.0")
	s.ok(t, "pull", "g/i/1.0.0", "-o", disk+".out")
	same(t, disk+".out", disk)
}
