package v1

import (
	"encoding/json"
	"time"
)

// Identity describes the principal that a token belongs to.
type Identity struct {
	ID       string    `json:"id,omitempty"` // object id; empty for the operator
	Kind     string    `json:"kind"`         // Operator, User, ServicePrincipal
	Name     string    `json:"name"`
	ClientID string    `json:"clientId,omitempty"`
	Tenant   string    `json:"tenant,omitempty"`
	Groups   []string  `json:"groups,omitempty"` // object ids, nested ones too
	Expires  time.Time `json:"expires,omitzero"` // of the presented token
	// Region is that of the responding node. Subscription is the default one, if the caller belongs to its tenant.
	Region       string `json:"region"`
	Subscription string `json:"subscription,omitempty"`

	// ClusterVersion says which features the cluster has.
	ClusterVersion uint32 `json:"clusterVersion,omitempty"`

	RegionNodes []string `json:"regionNodes,omitempty"` // the advertised host:port of each node of the region
	// Nodes lists up to 16 nodes for failover, starting with those of the caller's region.
	Nodes []NodeAddress `json:"nodes,omitempty"`

	Warning string `json:"warning,omitempty"` // about the login, such as a group that did not match
}

// Bootstrap holds the credentials of the first service principal.
type Bootstrap struct {
	Tenant       string `json:"tenant"`
	Subscription string `json:"subscription"`
	ID           string `json:"id"` // object id
	ClientID     string `json:"clientId"`
	ClientSecret string `json:"clientSecret,omitempty"` // shown once
}

// BootstrapRequest creates the first service principal, with all rights. It works once per cluster.
type BootstrapRequest struct {
	Name string `json:"name,omitempty"` // default: owner
	// Secret is 32 random bytes in base64url. A client that generates it still has it if the response is lost. If it is
	// empty, the node generates it.
	Secret string `json:"secret,omitempty"`
}

// Principal is a user, a group or a service principal.
type Principal struct {
	ID       string    `json:"id"`
	Tenant   string    `json:"tenant"`
	Kind     string    `json:"kind"` // User, Group, ServicePrincipal
	Name     string    `json:"name"`
	ClientID string    `json:"clientId,omitempty"`
	UserName string    `json:"userName,omitempty"`
	Issuer   string    `json:"issuer,omitempty"`  // name of the external OIDC provider that authenticates it
	Subject  string    `json:"subject,omitempty"` // its subject at that provider; for a group, its value in the group claim
	Groups   []string  `json:"groups,omitempty"`  // direct memberships
	Secrets  []Secret  `json:"secrets,omitempty"`
	Keys     []string  `json:"keys,omitempty"` // ids of public keys
	Disabled bool      `json:"disabled,omitempty"`
	Created  time.Time `json:"created,omitzero"`
	ETag     string    `json:"etag,omitempty"`

	// Members are the direct members of a group. Only the response for that one group has them.
	Members []GroupMember `json:"members,omitempty"`

	LoginName     string `json:"loginName,omitempty"`     // the name of the last login, if it differs from userName
	IssuerRemoved bool   `json:"issuerRemoved,omitempty"` // issuer is then the id that the provider had
}

// GroupMember is a principal that was added to a group.
type GroupMember struct {
	ID       string `json:"id"`
	Kind     string `json:"kind"`
	Name     string `json:"name"`
	Disabled bool   `json:"disabled,omitempty"`
}

// PrincipalRequest creates a principal.
type PrincipalRequest struct {
	Kind     string `json:"kind"`
	Name     string `json:"name"`
	UserName string `json:"userName,omitempty"`
	Issuer   string `json:"issuer,omitempty"`                               // name or id
	Subject  string `json:"subject,omitempty"`                              //
	Tenant   string `json:"tenant,omitempty" omitted:"for your own tenant"` // default: the caller's, or the default one
}

// Tenant is an organization with its own principals. It is the boundary of sharing and deduplication.
type Tenant struct {
	ID      string    `json:"id,omitempty"`
	Name    string    `json:"name"`
	Default bool      `json:"default,omitempty"`
	Created time.Time `json:"created,omitzero"`
}

// Subscription holds the resource groups of a tenant.
type Subscription struct {
	ID      string    `json:"id,omitempty"`
	Tenant  string    `json:"tenant"`
	Name    string    `json:"name"`
	Default bool      `json:"default,omitempty"`
	Created time.Time `json:"created,omitzero"`
}

// PrincipalPatch changes the fields that are present.
type PrincipalPatch struct {
	Name     *string `json:"name,omitempty"`
	Disabled *bool   `json:"disabled,omitempty"`
}

// Secret is a client secret. Its text appears only in the response that creates it.
type Secret struct {
	ID      string    `json:"id"`
	Name    string    `json:"name,omitempty"`
	Hint    string    `json:"hint,omitempty"` // its first letters
	Secret  string    `json:"secret,omitempty"`
	Created time.Time `json:"created,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
}

// SecretRequest creates a client secret.
type SecretRequest struct {
	Name   string `json:"name,omitempty"`
	TTL    string `json:"ttl,omitempty" omitted:"for a year"` // default: a year
	Secret string `json:"secret,omitempty"`                   // as in BootstrapRequest
}

// KeyRequest adds a public key that a client signs its assertions with.
type KeyRequest struct {
	JWK json.RawMessage `json:"jwk"`
}

// Issuer is an external OpenID Connect provider.
type Issuer struct {
	ID         string `json:"id,omitempty"`
	Name       string `json:"name"`
	URL        string `json:"url"`
	ClientID   string `json:"clientId"`
	CACert     string `json:"caCert,omitempty" omitted:"to trust the system's CAs"` // PEM
	UserClaim  string `json:"userClaim,omitempty"`
	NameClaim  string `json:"nameClaim,omitempty"`
	GroupClaim string `json:"groupClaim,omitempty"`
	// Only group values with this prefix count, and it is removed from them.
	GroupPrefix string `json:"groupPrefix,omitempty" omitted:"to accept all groups"`
	AutoCreate  bool   `json:"autoCreate,omitempty"`
	Tenant      string `json:"tenant,omitempty" omitted:"for your own tenant"`

	ClientSecret string `json:"clientSecret,omitempty"` // of a native application; not confidential
	// Adopt is the id of a removed issuer. The new one gets that id, and with it the users, groups and their roles.
	Adopt string `json:"adopt,omitempty"`
}

// IssuerPatch changes the fields that are present. An empty string restores a field's default.
type IssuerPatch struct {
	Name         *string `json:"name,omitempty"`
	URL          *string `json:"url,omitempty"`
	ClientID     *string `json:"clientId,omitempty"`
	ClientSecret *string `json:"clientSecret,omitempty"`
	CACert       *string `json:"caCert,omitempty"`
	UserClaim    *string `json:"userClaim,omitempty"`
	NameClaim    *string `json:"nameClaim,omitempty"`
	GroupClaim   *string `json:"groupClaim,omitempty"`
	GroupPrefix  *string `json:"groupPrefix,omitempty"`
	AutoCreate   *bool   `json:"autoCreate,omitempty"`

	// SameSubjects confirms that each subject means the same user or group under a new url or userClaim.
	SameSubjects bool `json:"sameSubjects,omitempty"`
}

// LoginIssuer is what a client needs to log a user in at an external provider.
type LoginIssuer struct {
	Name     string `json:"name"`
	URL      string `json:"url"`
	ClientID string `json:"clientId"`
	CACert   string `json:"caCert,omitempty"`

	ClientSecret string `json:"clientSecret,omitempty"` // of a native application; not confidential
}

// Role is a role that can be assigned.
type Role struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	BuiltIn     bool   `json:"builtIn,omitempty"`
}

// Assignment gives a principal a role at a scope and below.
type Assignment struct {
	ID        string    `json:"id"`
	Principal string    `json:"principal"`
	Name      string    `json:"name,omitempty"` // of the principal
	Role      string    `json:"role"`           // its name
	RoleID    string    `json:"roleId"`
	Scope     string    `json:"scope"`
	Created   time.Time `json:"created,omitzero"`
}

// AssignmentRequest assigns a role.
type AssignmentRequest struct {
	Principal string `json:"principal"` // object id, client id or user name
	Role      string `json:"role"`      // name or id
	// Scope is a canonical id, and / is everything. The default is the request's subscription or resource group.
	Scope string `json:"scope,omitempty" omitted:"for the whole subscription or resource group"`
}

// FederatedCredential lets a service principal log in with a token of an external OIDC provider, such as a CI system.
type FederatedCredential struct {
	Name     string `json:"name,omitempty"`
	Issuer   string `json:"issuer"`                                                // equals the token's iss
	Subject  string `json:"subject"`                                               // equals the token's sub
	Audience string `json:"audience,omitempty" omitted:"for the default audience"` // default: api://AzureADTokenExchange
	// PEM, if the issuer's certificate is from a private CA
	CACert    string          `json:"caCert,omitempty" omitted:"to trust the system's CAs"`
	JWKS      json.RawMessage `json:"jwks,omitempty"` // the issuer's keys, if nodes cannot fetch them
	Created   time.Time       `json:"created,omitzero"`
	CreatedBy string          `json:"createdBy,omitempty"`
}
