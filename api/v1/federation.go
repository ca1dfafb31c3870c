package v1

import (
	"encoding/json"
	"time"
)

// FederatedCredential lets a service principal log in with a token of an external OIDC provider, such as a CI system.
type FederatedCredential struct {
	Name      string          `json:"name,omitempty"`
	Issuer    string          `json:"issuer"`             // equals the token's iss
	Subject   string          `json:"subject"`            // equals the token's sub
	Audience  string          `json:"audience,omitempty"` // default: api://AzureADTokenExchange
	CACert    string          `json:"caCert,omitempty"`   // PEM, if the issuer's certificate is from a private CA
	JWKS      json.RawMessage `json:"jwks,omitempty"`     // the issuer's keys, if nodes cannot fetch them
	Created   time.Time       `json:"created,omitzero"`
	CreatedBy string          `json:"createdBy,omitempty"`
}
