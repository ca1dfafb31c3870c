package gallery

import (
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"
)

// Issuer is an external OIDC provider that authenticates users and groups of a tenant.
type Issuer struct {
	ID          IssuerID  `cbor:"1,keyasint"`
	Tenant      TenantID  `cbor:"2,keyasint"` // immutable
	Name        string    `cbor:"3,keyasint"` // unique in the cluster, ignoring case
	URL         string    `cbor:"4,keyasint"` // must equal the tokens' issuer; (URL, ClientID) is unique
	ClientID    string    `cbor:"5,keyasint"` // the audience of its tokens
	CACert      []byte    `cbor:"6,keyasint,omitempty"`
	UserClaim   string    `cbor:"7,keyasint,omitempty"` // empty: sub
	NameClaim   string    `cbor:"8,keyasint,omitempty"`
	GroupClaim  string    `cbor:"9,keyasint,omitempty"`
	GroupPrefix string    `cbor:"10,keyasint,omitempty"`
	AutoCreate  bool      `cbor:"11,keyasint,omitempty"` // create users at their first login
	ETag        uint64    `cbor:"12,keyasint"`
	Created     time.Time `cbor:"13,keyasint,omitzero"`
	Updated     time.Time `cbor:"14,keyasint,omitzero"`

	// ClientSecret is that of a native application (RFC 8252, section 8.5). Clients read it before they log in.
	ClientSecret string `cbor:"15,keyasint,omitempty" since:"10"`
}

// Validate checks the rules that do not depend on other rows.
func (i *Issuer) Validate() error {
	var f faults
	f.id("id", string(i.ID))
	f.id("tenant", string(i.Tenant))
	f.unless(madeOf(i.Name, maxStoreName, "._-"), "name", "must be 1 to %d letters, digits, '.', '_' and '-'", maxStoreName)
	f.text("url", i.URL, maxExternalText)
	f.unless(validIssuerURL(i.URL), "url", "must be an http or https URL without credentials, query or fragment")
	f.unless(i.ClientID != "", "clientId", "required")
	f.text("clientId", i.ClientID, maxIssuerClientID)
	f.text("clientSecret", i.ClientSecret, maxIssuerClientID)
	f.unless(len(i.CACert) <= maxIssuerCA, "caCert", "must be at most %d bytes", maxIssuerCA)
	f.text("userClaim", i.UserClaim, maxClaimName)
	f.text("nameClaim", i.NameClaim, maxClaimName)
	f.text("groupClaim", i.GroupClaim, maxClaimName)
	f.text("groupPrefix", i.GroupPrefix, maxClaimName)
	return f.err()
}

// validIssuerURL checks only the basic form. The code that contacts the issuer parses the URL fully.
func validIssuerURL(s string) bool {
	rest, ok := strings.CutPrefix(s, "https://")
	if !ok {
		rest, ok = strings.CutPrefix(s, "http://")
	}
	if !ok || rest == "" || rest[0] == '/' || strings.ContainsAny(rest, "@?#\\ ") {
		return false
	}
	for i := range len(rest) {
		if rest[i] <= ' ' || rest[i] >= 0x7f {
			return false
		}
	}
	return true
}

// CheckUpdate returns ErrImmutable if i changes an immutable field of old.
func (i *Issuer) CheckUpdate(old *Issuer) error {
	f := faults{kind: ErrImmutable}
	f.same(i.Tenant == old.Tenant, "tenant")
	return f.err()
}

// SigningKey signs the cluster's access tokens. Every node can decrypt it, so logins need no leader.
type SigningKey struct {
	ID        string    `cbor:"1,keyasint"`           // its kid
	Public    []byte    `cbor:"2,keyasint"`           // a JWK (RFC 7517)
	Private   []byte    `cbor:"3,keyasint,omitempty"` // encrypted with the cluster secret
	Created   time.Time `cbor:"4,keyasint,omitzero"`
	NotBefore time.Time `cbor:"5,keyasint,omitzero"` // start of signing; the key is published earlier
	Retires   time.Time `cbor:"6,keyasint,omitzero"` // end of signing; zero if not scheduled
}

// Limits of signing keys.
const (
	MaxSigningKeys = 16      // rows
	MaxSealedKey   = 8 << 10 // bytes
)

// Signs reports whether the key may sign at now.
func (k *SigningKey) Signs(now time.Time) bool {
	return !now.Before(k.NotBefore) && (k.Retires.IsZero() || now.Before(k.Retires))
}

// Validate checks the rules that do not depend on other rows.
func (k *SigningKey) Validate() error {
	var f faults
	f.unless(k.ID != "" && len(k.ID) <= maxKeyID && utf8.ValidString(k.ID), "id", "must be 1 to %d bytes", maxKeyID)
	f.unless(len(k.Public) <= MaxJWK && json.Valid(k.Public), "public", "JSON of at most %d bytes", MaxJWK)
	f.unless(len(k.Private) <= MaxSealedKey, "private", "must be at most %d bytes", MaxSealedKey)
	f.unless(k.Retires.IsZero() || k.NotBefore.Before(k.Retires), "retires", "after notBefore")
	return f.err()
}
