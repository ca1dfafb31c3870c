package command

import "loggia/gallery"

func issuerDefs() []Def {
	return from(2,
		def[IssuerPut, *IssuerPut, gallery.Issuer](KindIssuerPut, "issuer.put"),
		def[IssuerDelete, *IssuerDelete, noValue](KindIssuerDelete, "issuer.delete"),
		def[SigningKeyPut, *SigningKeyPut, gallery.SigningKey](KindSigningKeyPut, "signingKey.put"),
		def[SigningKeyDelete, *SigningKeyDelete, noValue](KindSigningKeyDelete, "signingKey.delete"),
	)
}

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

const maxKeyID = 128
