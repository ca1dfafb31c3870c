// Package ciissuer is a loopback OIDC provider that issues job tokens in the way of GitHub Actions.
package ciissuer

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

// The claims of a token, unless the caller overrides them.
const (
	Subject  = "repo:example/images:ref:refs/heads/main"
	Audience = "api://AzureADTokenExchange"
)

// RequestToken is the bearer token that a job presents at RequestURL.
const RequestToken = "job-request-token"

// Issuer serves discovery, keys and job tokens until the test ends.
type Issuer struct {
	*httptest.Server
	KeyRequests atomic.Int32
	key         *rsa.PrivateKey
}

var encode = base64.RawURLEncoding.EncodeToString

// Start serves with httptest.NewServer or httptest.NewTLSServer.
func Start(t testing.TB, serve func(http.Handler) *httptest.Server) *Issuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	// The handlers are added last, so that the lock of the mux orders their reads of i after this write.
	mux := http.NewServeMux()
	i := &Issuer{Server: serve(mux), key: key}
	t.Cleanup(i.Close)
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, i.URL, i.URL+"/jwks")
	})
	mux.HandleFunc("GET /jwks", func(w http.ResponseWriter, _ *http.Request) {
		i.KeyRequests.Add(1)
		fmt.Fprint(w, i.JWKS())
	})
	mux.HandleFunc("GET /token", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+RequestToken {
			http.Error(w, "wrong request token", http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"value":%q}`, i.Token(time.Now(), map[string]any{"aud": cmp.Or(r.URL.Query().Get("audience"), i.URL)}))
	})
	return i
}

// RequestURL is the value of ACTIONS_ID_TOKEN_REQUEST_URL.
func (i *Issuer) RequestURL() string { return i.URL + "/token?api-version=2.0" }

// CACert returns the certificate of a TLS issuer in PEM.
func (i *Issuer) CACert() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.Certificate().Raw})
}

// JWKS returns the issuer's key set.
func (i *Issuer) JWKS() string {
	return fmt.Sprintf(`{"keys":[{"kty":"RSA","alg":"RS256","use":"sig","kid":"1","e":"AQAB","n":%q}]}`, encode(i.key.N.Bytes()))
}

// Token returns a token that is valid for 1 hour. overrides replace claims.
func (i *Issuer) Token(now time.Time, overrides map[string]any) string {
	claims := map[string]any{"iss": i.URL, "sub": Subject, "aud": Audience, "jti": rand.Text(),
		"iat": now.Unix(), "nbf": now.Unix(), "exp": now.Add(time.Hour).Unix()}
	maps.Copy(claims, overrides)
	payload, err := json.Marshal(claims)
	if err != nil {
		panic(err)
	}
	signed := encode([]byte(`{"alg":"RS256","typ":"JWT","kid":"1","x5t":"1"}`)) + "." + encode(payload)
	digest := sha256.Sum256([]byte(signed))
	value, err := rsa.SignPKCS1v15(nil, i.key, crypto.SHA256, digest[:])
	if err != nil {
		panic(err)
	}
	return signed + "." + encode(value)
}
