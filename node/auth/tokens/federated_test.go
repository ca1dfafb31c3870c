package tokens

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/sts"
	"loggia/gallery"
	"loggia/testing/harness/ciissuer"
)

func (r *rows) FederatedCredentials(id gallery.PrincipalID) []*gallery.FederatedCredential {
	return slices.DeleteFunc(slices.Clone(r.federated), func(f *gallery.FederatedCredential) bool { return f.Principal != id })
}

func trusting(ci *ciissuer.Issuer) *gallery.FederatedCredential {
	return &gallery.FederatedCredential{Principal: objectID, Name: "main", Issuer: ci.URL, Subject: ciissuer.Subject,
		Audience: ciissuer.Audience, CACert: ci.CACert()}
}

func federatedGrant(token string) sts.Grant {
	return sts.Grant{Type: sts.GrantClient, Client: appID, Assertion: token}
}

func TestFederatedLogin(t *testing.T) {
	r, ci := newRig(t), ciissuer.Start(t, httptest.NewTLSServer)
	r.settled = func() { r.rows.federated = []*gallery.FederatedCredential{trusting(ci)} } // added on another node
	good := federatedGrant(ci.Token(start, nil))
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	_, _ = r.Token(gone, good) // must not spoil the key cache
	for range 2 {
		answer, err := r.Token(t.Context(), good)
		if err != nil {
			t.Fatal(err)
		}
		if bearer, err := r.Verify(r.rows, answer.Token); err != nil || bearer.Principal != objectID {
			t.Fatalf("token of %+v: %v", bearer, err)
		}
	}
	if n := ci.KeyRequests.Load(); n != 1 {
		t.Errorf("the keys were fetched %d times", n)
	}

	_, rest, _ := strings.Cut(good.Assertion, ".")
	newKey := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"RS256","kid":"2"}`)) + "." + rest
	_, err := r.Token(t.Context(), federatedGrant(newKey))
	if e, ok := errors.AsType[*sts.Error](err); !ok || e.Code != sts.ErrClient.Code || !errors.Is(err, sts.ErrInconclusive) {
		t.Errorf("a key that may be newer than the last fetch: %v", err)
	}

	other := ciissuer.Start(t, httptest.NewTLSServer)
	with := func(claim string, value any) sts.Grant {
		return federatedGrant(ci.Token(start, map[string]any{claim: value}))
	}
	for name, c := range map[string]struct {
		grant sts.Grant
		want  string
	}{
		"other branch":   {with("sub", ciissuer.Subject+"2"), ciissuer.Subject + "2"},
		"subject's case": {with("sub", strings.ToUpper(ciissuer.Subject)), "no federated credential"},
		"other audience": {with("aud", "vault"), `audience "vault"`},
		"expired":        {with("exp", start.Add(-time.Hour).Unix()), "expired"},
		"no expiry":      {with("exp", nil), "no exp claim"},
		"other issuer":   {federatedGrant(other.Token(start, nil)), other.URL},
		"other key":      {federatedGrant(other.Token(start, map[string]any{"iss": ci.URL})), "signature is invalid"},
		"other client":   {sts.Grant{Type: sts.GrantClient, Client: string(groupID), Assertion: good.Assertion}, "no federated credential"},
		"other tenant":   {sts.Grant{Type: sts.GrantClient, Client: appID, Tenant: string(groupID), Assertion: good.Assertion}, "no federated"},
		"no client":      {sts.Grant{Type: sts.GrantClient, Assertion: good.Assertion}, "client_id"},
	} {
		if _, err := r.Token(t.Context(), c.grant); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if n := other.KeyRequests.Load(); n != 0 {
		t.Errorf("an issuer that only a token names got %d requests", n)
	}
	r.rows.principals[0].Disabled = true
	if _, err := r.Token(t.Context(), good); err == nil {
		t.Error("a disabled principal logged in")
	}
}

func TestFederatedLoginWithoutTheIssuer(t *testing.T) {
	r, ci := newRig(t), ciissuer.Start(t, httptest.NewTLSServer)
	credential, grant := trusting(ci), federatedGrant(ci.Token(start, nil))
	r.rows.federated = append(r.rows.federated, credential)
	credential.CACert = nil // so its certificate is not trusted
	_, err := r.Token(t.Context(), grant)
	if e, ok := errors.AsType[*sts.Error](err); !ok || e.Code != sts.ErrUnavailable.Code {
		t.Errorf("without keys: %v", err)
	}
	credential.Keys = []byte(ci.JWKS())
	if _, err := r.Token(t.Context(), grant); err != nil || ci.KeyRequests.Load() != 0 {
		t.Errorf("with fixed keys: %v after %d requests", err, ci.KeyRequests.Load())
	}
}

func TestCheckFederated(t *testing.T) {
	type credential = gallery.FederatedCredential
	for field, changes := range map[string][]func(*credential){
		"":         {func(*credential) {}},
		"name":     {func(f *credential) { f.Name = "" }, func(f *credential) { f.Name = ".." }},
		"issuer":   {func(f *credential) { f.Issuer = "http://ci.example.org" }, func(f *credential) { f.Issuer = "ci.example.org" }},
		"subject":  {func(f *credential) { f.Subject = "repo:example/*" }, func(f *credential) { f.Subject = strings.Repeat("s", 601) }},
		"audience": {func(f *credential) { f.Audience = "loggia " }},
		"caCert":   {func(f *credential) { f.CACert = []byte("text") }},
		"jwks": {func(f *credential) { f.Keys = []byte(`{"keys":[]}`) },
			func(f *credential) { f.Keys = []byte(`{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}`) }},
	} {
		for n, change := range changes {
			f := credential{Principal: objectID, Name: "main", Issuer: "https://ci.example.org", Subject: "s", Audience: "a"}
			change(&f)
			if err := CheckFederated(&f); (err == nil) != (field == "") || err != nil && !strings.Contains(err.Error(), field) {
				t.Errorf("%s %d: %v", field, n, err)
			}
		}
	}
}
