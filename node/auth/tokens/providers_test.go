package tokens

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"loggia/api/sts"
	"loggia/gallery"
)

func TestUnverifiedEmail(t *testing.T) {
	r, p := exchangeRig(t)
	for _, c := range []struct {
		userClaim string
		verified  any
		want      error
	}{
		{"email", true, nil}, {"email", "true", nil}, {"email", nil, nil}, {"sub", false, nil},
		{"email", false, sts.ErrUnverifiedEmail}, {"email", "false", sts.ErrUnverifiedEmail}, {"email", 0, sts.ErrUnverifiedEmail},
	} {
		r.rows.issuers[0].UserClaim = c.userClaim
		_, err := r.exchanged(t, p.token(t, func(claims map[string]any) {
			if claims["email"] = "alice"; c.verified != nil {
				claims["email_verified"] = c.verified
			}
		}))
		if !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestTwoHundredGroups(t *testing.T) {
	r, p := exchangeRig(t)
	var groups []string
	for i := range 200 {
		id := fmt.Sprintf("11111111-0000-4000-8000-%012d", i)
		groups = append(groups, id)
		r.rows.principals = append(r.rows.principals, &gallery.Principal{ID: gallery.PrincipalID(id), Tenant: tenantID,
			Kind: gallery.KindGroup, External: &gallery.ExternalIdentity{Issuer: issuerID, Subject: id}})
	}
	got, err := r.exchanged(t, p.token(t, func(claims map[string]any) { claims["groups"] = groups }))
	if err != nil || len(got.Groups) != 200 {
		t.Errorf("got %d groups, %v", len(got.Groups), err)
	}
}

func TestIssuerWithAP521Key(t *testing.T) {
	r, p := exchangeRig(t)
	r.o.Reports = &leaderless{}
	key, err := ecdsa.GenerateKey(elliptic.P521(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	p.keys = func(w http.ResponseWriter) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: p.kid, Use: "sig"}}})
	}
	if _, err := r.exchanged(t, signed(t, jose.ES512, jose.JSONWebKey{Key: key, KeyID: p.kid}, nil, p.claims())); err != nil {
		t.Error(err)
	}
}

func TestOnlyGoogleMayOmitItsScheme(t *testing.T) {
	for host, want := range map[string]bool{"accounts.google.com": true, "login.example.org": false} {
		if got := namesIssuer(host, &gallery.Issuer{URL: "https://" + host}); got != want {
			t.Errorf("%s: got %v", host, got)
		}
	}
}
