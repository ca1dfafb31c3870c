package gallery

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"loggia/internal/digest"
)

// PrincipalKind distinguishes users, groups and service principals.
type PrincipalKind string

// The kinds of principals.
const (
	KindUser             PrincipalKind = "User"
	KindGroup            PrincipalKind = "Group"
	KindServicePrincipal PrincipalKind = "ServicePrincipal"
)

// Valid reports whether k is a kind of principal.
func (k PrincipalKind) Valid() bool {
	return k == KindUser || k == KindGroup || k == KindServicePrincipal
}

// ExternalIdentity identifies a user or group at an external OIDC provider.
type ExternalIdentity struct {
	Issuer  IssuerID `cbor:"1,keyasint"`
	Subject string   `cbor:"2,keyasint"` // a user's subject, or a group's value in the groups claim
}

// Secret is a service principal's password. Only its hash is kept.
type Secret struct {
	ID      string        `cbor:"1,keyasint"`          // a UUID
	Hash    digest.Digest `cbor:"2,keyasint,omitzero"` // SHA-256 of the text, which holds 256 random bits
	Hint    string        `cbor:"3,keyasint,omitempty"`
	Name    string        `cbor:"4,keyasint,omitempty"`
	Created time.Time     `cbor:"5,keyasint,omitzero"`
	Expires time.Time     `cbor:"6,keyasint,omitzero"` // zero: never
}

// Expired reports whether the secret has expired at now.
func (s *Secret) Expired(now time.Time) bool { return !s.Expires.IsZero() && !now.Before(s.Expires) }

// PublicKey checks a service principal's client assertions.
type PublicKey struct {
	ID  string `cbor:"1,keyasint"` // its kid
	JWK []byte `cbor:"2,keyasint"` // JSON (RFC 7517), public members only
}

// Limits of a principal.
const (
	MaxSecrets        = 16
	MaxSecretHint     = 3
	MaxPublicKeys     = 8
	MaxJWK            = 2 << 10 // bytes
	MaxGroups         = 200     // direct memberships
	MaxGroupDepth     = 8
	MaxGroupClosure   = 1000 // memberships, direct or not
	maxKeyID          = 128
	maxUserName       = 254 // a mail address
	maxSubject        = 255 // OpenID Connect's limit
	maxExternalText   = 1024
	maxIssuerCA       = 8 << 10
	maxClaimName      = 64
	maxIssuerClientID = 256
)

// Principal is a user, a group or a service principal of a tenant.
type Principal struct {
	ID       PrincipalID       `cbor:"1,keyasint"` // the object id
	Tenant   TenantID          `cbor:"2,keyasint"`
	Kind     PrincipalKind     `cbor:"3,keyasint"`           // immutable
	AppID    AppID             `cbor:"4,keyasint,omitempty"` // of a service principal: its client id, unique and immutable
	Name     string            `cbor:"5,keyasint"`
	UserName string            `cbor:"6,keyasint,omitempty"` // of a user: unique in the tenant, ignoring case
	External *ExternalIdentity `cbor:"7,keyasint,omitempty"` // unique
	Groups   []PrincipalID     `cbor:"8,keyasint,omitempty"` // direct memberships
	Secrets  []Secret          `cbor:"9,keyasint,omitempty"`
	Keys     []PublicKey       `cbor:"10,keyasint,omitempty"`
	Disabled bool              `cbor:"11,keyasint,omitempty"` // it has no rights and gets no tokens
	ETag     uint64            `cbor:"12,keyasint"`
	Created  time.Time         `cbor:"13,keyasint,omitzero"`
	Updated  time.Time         `cbor:"14,keyasint,omitzero"`

	// LoginName is the user name that the provider sent at the last login, if it differs from UserName. It is not unique.
	LoginName string `cbor:"15,keyasint,omitempty" since:"13"`
	// LoginGroups are those of a user's latest login. They limit what the user has created at earlier logins.
	LoginGroups *LoginGroups `cbor:"16,keyasint,omitempty" since:"20"`
}

// Secret returns the secret with an id, or nil.
func (p *Principal) Secret(id string) *Secret {
	if i := slices.IndexFunc(p.Secrets, func(s Secret) bool { return s.ID == id }); i >= 0 {
		return &p.Secrets[i]
	}
	return nil
}

// SecretByHash returns the unexpired secret with the given hash, or nil. It always compares all secrets, to take
// constant time (S6).
func (p *Principal) SecretByHash(hash digest.Digest, now time.Time) *Secret {
	var found *Secret
	for i := range p.Secrets {
		if s := &p.Secrets[i]; s.Hash == hash && !s.Expired(now) {
			found = s
		}
	}
	return found
}

// Validate checks the rules that do not depend on other rows.
func (p *Principal) Validate() error {
	var f faults
	f.id("id", string(p.ID))
	f.id("tenant", string(p.Tenant))
	f.unless(p.Kind.Valid(), "kind", "must be User, Group or ServicePrincipal")
	f.unless(p.Name != "", "name", "required")
	f.text("name", p.Name, maxDisplay)
	f.text("userName", p.UserName, maxUserName)
	f.text("loginName", p.LoginName, maxUserName)
	f.unless(p.UserName == "" || p.Kind == KindUser, "userName", "allowed only for users")
	f.unless((p.AppID != "") == (p.Kind == KindServicePrincipal), "appId",
		"required for service principals and not allowed for others")
	if p.AppID != "" {
		f.id("appId", string(p.AppID))
	}
	f.unless(p.Kind == KindServicePrincipal || len(p.Secrets)+len(p.Keys) == 0, "secrets",
		"only service principals can have secrets and keys")
	f.external(p)
	f.groups(p)
	for i := range withinLimit(&f, "secrets", p.Secrets, MaxSecrets) {
		f.secret(fmt.Sprintf("secrets[%d]", i), &p.Secrets[i])
		f.unless(!slices.ContainsFunc(p.Secrets[:i], func(o Secret) bool { return o.ID == p.Secrets[i].ID }),
			fmt.Sprintf("secrets[%d].id", i),
			"must not contain duplicates")
	}
	f.keys(p.Keys)
	return f.err()
}

func (f *faults) external(p *Principal) {
	if p.External == nil {
		return
	}
	f.unless(p.Kind != KindServicePrincipal, "external", "allowed only for users and groups")
	f.id("external.issuer", string(p.External.Issuer))
	f.unless(p.External.Subject != "", "external.subject", "required")
	f.text("external.subject", p.External.Subject, maxSubject)
}

func (f *faults) groups(p *Principal) {
	for i, g := range withinLimit(f, "groups", p.Groups, MaxGroups) {
		at := fmt.Sprintf("groups[%d]", i)
		f.id(at, string(g))
		f.unless(g != p.ID, at, "a group cannot be a member of itself")
		f.unless(!slices.Contains(p.Groups[:i], g), at, "must not contain duplicates")
	}
}

// Validate checks the rules that do not depend on other rows.
func (s *Secret) Validate() error {
	var f faults
	f.secret("secret", s)
	return f.err()
}

func (f *faults) secret(at string, s *Secret) {
	f.id(at+".id", s.ID)
	f.unless(!s.Hash.IsZero(), at+".hash", "required")
	f.text(at+".hint", s.Hint, MaxSecretHint)
	f.text(at+".name", s.Name, maxTokenName)
}

func (f *faults) keys(keys []PublicKey) {
	for i, k := range withinLimit(f, "keys", keys, MaxPublicKeys) {
		at := fmt.Sprintf("keys[%d]", i)
		f.unless(k.ID != "" && len(k.ID) <= maxKeyID && utf8.ValidString(k.ID), at+".id", "must be 1 to %d bytes", maxKeyID)
		f.unless(len(k.JWK) <= MaxJWK && json.Valid(k.JWK), at+".jwk", "JSON of at most %d bytes", MaxJWK)
		f.unless(!slices.ContainsFunc(keys[:i], func(o PublicKey) bool { return o.ID == k.ID }), at+".id",
			"must not contain duplicates")
	}
}

// CheckUpdate returns ErrImmutable if p changes an immutable field of old.
func (p *Principal) CheckUpdate(old *Principal) error {
	f := faults{kind: ErrImmutable}
	f.same(p.Tenant == old.Tenant, "tenant")
	f.same(p.Kind == old.Kind, "kind")
	f.same(p.AppID == old.AppID, "appId")
	return f.err()
}

// Limits of federated credentials.
const (
	MaxFederatedCredentials = 20 // of one service principal; Azure's limit
	MaxFederatedKeys        = 16 << 10
	maxFederatedName        = 120
	maxFederatedClaim       = 600
)

// DefaultFederatedAudience is the audience that Azure's clients request from a CI system.
const DefaultFederatedAudience = "api://AzureADTokenExchange"

// FederatedCredential lets a service principal log in with a token of an external OIDC provider, such as a CI system.
// The token's issuer, subject and audience must match exactly.
type FederatedCredential struct {
	Principal PrincipalID `cbor:"1,keyasint"`
	Name      string      `cbor:"2,keyasint"` // unique per principal, ignoring case
	Issuer    string      `cbor:"3,keyasint"`
	Subject   string      `cbor:"4,keyasint"`
	Audience  string      `cbor:"5,keyasint"`
	CACert    []byte      `cbor:"6,keyasint,omitempty"` // PEM; empty for the system's roots
	Keys      []byte      `cbor:"7,keyasint,omitempty"` // a JWK set; if present, the issuer is never contacted
	Created   time.Time   `cbor:"8,keyasint,omitzero"`
	CreatedBy string      `cbor:"9,keyasint,omitempty"`
}

// Validate checks the rules that do not depend on other rows.
func (c *FederatedCredential) Validate() error {
	var f faults
	f.id("principal", string(c.Principal))
	f.unless(madeOf(c.Name, maxFederatedName, "._-") && c.Name[0] != '.', "name",
		"must be 1 to %d letters, digits, '.', '_' and '-', and not start with '.'", maxFederatedName)
	f.text("issuer", c.Issuer, maxFederatedClaim)
	f.unless(validIssuerURL(c.Issuer), "issuer", "must be an https URL without credentials, query or fragment")
	f.unless(c.Subject != "", "subject", "required")
	f.text("subject", c.Subject, maxFederatedClaim)
	f.unless(c.Audience != "", "audience", "required")
	f.text("audience", c.Audience, maxFederatedClaim)
	f.unless(len(c.CACert) <= maxIssuerCA, "caCert", "must be at most %d bytes", maxIssuerCA)
	f.unless(len(c.Keys) == 0 || len(c.Keys) <= MaxFederatedKeys && json.Valid(c.Keys), "jwks",
		"must be JSON of at most %d bytes", MaxFederatedKeys)
	return f.err()
}
