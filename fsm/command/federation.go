package command

import "loggia/gallery"

// The kinds of federated credentials.
const (
	KindFederatedPut    Kind = 595
	KindFederatedDelete Kind = 596
)

func federationDefs() []Def {
	return from(11,
		def[FederatedPut, *FederatedPut, gallery.FederatedCredential](KindFederatedPut, "federated.put"),
		def[FederatedDelete, *FederatedDelete, noValue](KindFederatedDelete, "federated.delete"),
	)
}

// FederatedPut creates or replaces a federated credential of a service principal. It fails with ErrQuota above
// gallery.MaxFederatedCredentials. Its result is the *gallery.FederatedCredential.
type FederatedPut struct {
	Credential gallery.FederatedCredential `cbor:"1,keyasint"` // apply sets Created and CreatedBy
}

// FederatedDelete removes a federated credential. It fails with ErrNotFound.
type FederatedDelete struct {
	Principal gallery.PrincipalID `cbor:"1,keyasint"`
	Name      string              `cbor:"2,keyasint"`
}

func (*FederatedPut) Kind() Kind    { return KindFederatedPut }
func (*FederatedDelete) Kind() Kind { return KindFederatedDelete }

func (c *FederatedPut) Check() error { return c.Credential.Validate() }

func (c *FederatedDelete) Check() error { return checkID("principal", c.Principal) }

func (c *FederatedPut) Action(Resolver) Action {
	return identityTarget("principals", c.Credential.Principal).child("federatedCredentials", c.Credential.Name).write()
}

func (c *FederatedDelete) Action(Resolver) Action {
	return identityTarget("principals", c.Principal).child("federatedCredentials", c.Name).delete()
}
