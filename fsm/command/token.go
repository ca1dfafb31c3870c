package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindAccessTokenPut    Kind = 50
	KindAccessTokenDelete Kind = 51
	KindJoinTokenPut      Kind = 52
	KindJoinTokenDelete   Kind = 53
	KindIssuerPut         Kind = 170
	KindIssuerDelete      Kind = 171
	KindSigningKeyPut     Kind = 172
	KindSigningKeyDelete  Kind = 173
)

var tokenDefs = []Def{
	declare[AccessTokenPut, gallery.AccessToken]("accessToken.put", feature.Initial, byUser),
	declare[AccessTokenDelete, noValue]("accessToken.delete", feature.Initial, byUser),
	declare[JoinTokenPut, gallery.JoinToken]("joinToken.put", feature.Initial, byUser),
	declare[JoinTokenDelete, noValue]("joinToken.delete", feature.Initial, byUser),
	declare[IssuerPut, gallery.Issuer]("issuer.put", feature.Principals, byUser),
	declare[IssuerDelete, noValue]("issuer.delete", feature.Principals, byUser),
	declare[SigningKeyPut, gallery.SigningKey]("signingKey.put", feature.Principals, byUser),
	declare[SigningKeyDelete, noValue]("signingKey.delete", feature.Principals, byUser),
}

// AccessTokenPut adds an access token. It fails with ErrConflict if the id is taken. Its result is the
// *gallery.AccessToken.
type AccessTokenPut struct {
	Token gallery.AccessToken `cbor:"1,keyasint"` // apply sets Created
}

// AccessTokenDelete removes an access token. It fails with ErrConflict for the last valid operator token.
type AccessTokenDelete struct {
	ID gallery.TokenID `cbor:"1,keyasint"`
}

// JoinTokenPut adds a join token. It fails with ErrConflict if the id is taken. Its result is the *gallery.JoinToken.
type JoinTokenPut struct {
	Token gallery.JoinToken `cbor:"1,keyasint"` // apply sets Created, Generation and CA
}

// JoinTokenDelete removes a join token.
type JoinTokenDelete struct {
	ID gallery.TokenID `cbor:"1,keyasint"`
}

func (*AccessTokenPut) Kind() Kind    { return KindAccessTokenPut }
func (*AccessTokenDelete) Kind() Kind { return KindAccessTokenDelete }
func (*JoinTokenPut) Kind() Kind      { return KindJoinTokenPut }
func (*JoinTokenDelete) Kind() Kind   { return KindJoinTokenDelete }

func (c *AccessTokenPut) Check() error { return c.Token.Validate() }

func (c *AccessTokenDelete) Check() error { return checkID("id", c.ID) }

func (c *JoinTokenPut) Check() error { return c.Token.Validate() }

func (c *JoinTokenDelete) Check() error { return checkID("id", c.ID) }

func (c *AccessTokenPut) Action(Resolver) Action { return identityTarget("tokens", c.Token.ID).write() }

func (c *AccessTokenDelete) Action(Resolver) Action { return identityTarget("tokens", c.ID).delete() }

func (c *JoinTokenPut) Action(Resolver) Action {
	return clusterTarget("joinTokens", c.Token.ID).write()
}

func (c *JoinTokenDelete) Action(Resolver) Action { return clusterTarget("joinTokens", c.ID).delete() }

// IssuerPut adds or changes an external OIDC provider. It fails with ErrConflict if another provider has the same name,
// or the same URL and client id. Its result is the *gallery.Issuer.
type IssuerPut struct {
	Issuer gallery.Issuer `cbor:"1,keyasint"`
	If     Precondition   `cbor:"2,keyasint,omitzero"`
}

// IssuerDelete removes an external OIDC provider. Its principals stay, but can no longer log in, unless a new
// provider gets its id.
type IssuerDelete struct {
	ID gallery.IssuerID `cbor:"1,keyasint"`
	If Precondition     `cbor:"2,keyasint,omitzero"`
}

// SigningKeyPut adds a signing key, or sets when one retires. The key material and NotBefore cannot change
// (ErrImmutable), and a retirement can only be moved earlier. Its result is the *gallery.SigningKey.
type SigningKeyPut struct {
	Key gallery.SigningKey `cbor:"1,keyasint"` // apply sets Created
}

// SigningKeyDelete removes a signing key. It fails with ErrInUse if the key has not retired, unless Force is set, for
// example because the key was stolen.
type SigningKeyDelete struct {
	ID    string `cbor:"1,keyasint"`
	Force bool   `cbor:"2,keyasint,omitempty"`
}

func (*IssuerPut) Kind() Kind        { return KindIssuerPut }
func (*IssuerDelete) Kind() Kind     { return KindIssuerDelete }
func (*SigningKeyPut) Kind() Kind    { return KindSigningKeyPut }
func (*SigningKeyDelete) Kind() Kind { return KindSigningKeyDelete }

func (c *IssuerPut) Check() error { return c.Issuer.Validate() }

func (c *IssuerDelete) Check() error { return checkID("id", c.ID) }

func (c *SigningKeyPut) Check() error {
	if len(c.Key.Private) == 0 || c.Key.NotBefore.IsZero() {
		return invalid("private", "the sealed key and notBefore are required")
	}
	return c.Key.Validate()
}

func (c *SigningKeyDelete) Check() error {
	if c.ID == "" || len(c.ID) > maxKeyID {
		return invalid("id", "must be 1 to %d bytes", maxKeyID)
	}
	return nil
}

func (c *IssuerPut) Action(Resolver) Action { return identityTarget("issuers", c.Issuer.ID).write() }

func (c *IssuerDelete) Action(Resolver) Action { return identityTarget("issuers", c.ID).delete() }

func (c *SigningKeyPut) Action(Resolver) Action { return identityTarget("keys", c.Key.ID).write() }

func (c *SigningKeyDelete) Action(Resolver) Action { return identityTarget("keys", c.ID).delete() }

const maxKeyID = 128
