package gallery

import (
	"encoding/json"
	"time"
)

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
