package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindPrincipalPut          Kind = 150
	KindPrincipalDelete       Kind = 151
	KindPrincipalAddSecret    Kind = 152
	KindPrincipalRemoveSecret Kind = 153
	KindPrincipalSetDisabled  Kind = 154
	KindPrincipalSetMember    Kind = 155
	KindACLBootstrap          Kind = 156
	KindFederatedPut          Kind = 595
	KindFederatedDelete       Kind = 596
	KindPrincipalLoginName    Kind = 720
)

var principalDefs = []Def{
	declare[PrincipalPut, gallery.Principal]("principal.put", feature.Principals, byUser),
	declare[PrincipalDelete, noValue]("principal.delete", feature.Principals, byUser),
	declare[PrincipalAddSecret, gallery.Principal]("principal.addSecret", feature.Principals, byUser),
	declare[PrincipalRemoveSecret, gallery.Principal]("principal.removeSecret", feature.Principals, byUser),
	declare[PrincipalSetDisabled, gallery.Principal]("principal.setDisabled", feature.Principals, byUser),
	declare[PrincipalSetMember, gallery.Principal]("principal.setMember", feature.Principals, byUser),
	declare[ACLBootstrap, gallery.Principal]("acl.bootstrap", feature.Principals, byUser),
	declare[FederatedPut, gallery.FederatedCredential]("federated.put", feature.Federation, byUser),
	declare[FederatedDelete, noValue]("federated.delete", feature.Federation, byUser),
	declare[PrincipalLoginName, gallery.Principal]("principal.loginName", feature.LoginNames, byAnyNode),
}

// PrincipalPut creates or replaces a principal. It fails with ErrConflict if another principal has the same client id,
// external identity or user name. The kind, tenant and client id cannot change. An update keeps the stored secrets, so
// that it cannot lose one that was added concurrently. Its result is the *gallery.Principal.
type PrincipalPut struct {
	Principal gallery.Principal `cbor:"1,keyasint"`
	If        Precondition      `cbor:"2,keyasint,omitzero"`
	// OnlyNewName makes the command fail with ErrPrecondition if the tenant has a principal of this kind and name.
	OnlyNewName bool `cbor:"3,keyasint,omitempty" since:"18"`
}

// PrincipalDelete removes a principal with its role assignments and the access tokens that it owns.
type PrincipalDelete struct {
	ID gallery.PrincipalID `cbor:"1,keyasint"`
	If Precondition        `cbor:"2,keyasint,omitzero"`
}

// PrincipalAddSecret adds a secret to a service principal. At the limit, it first removes the expired secrets. Its
// result is the *gallery.Principal.
type PrincipalAddSecret struct {
	ID     gallery.PrincipalID `cbor:"1,keyasint"`
	Secret gallery.Secret      `cbor:"2,keyasint"` // apply sets Created
}

// PrincipalRemoveSecret removes a secret. Its result is the *gallery.Principal.
type PrincipalRemoveSecret struct {
	ID     gallery.PrincipalID `cbor:"1,keyasint"`
	Secret string              `cbor:"2,keyasint"` // its id
}

// PrincipalSetDisabled disables or enables a principal. A disabled principal has no rights, and its tokens do not work.
// Its result is the *gallery.Principal.
type PrincipalSetDisabled struct {
	ID       gallery.PrincipalID `cbor:"1,keyasint"`
	Disabled bool                `cbor:"2,keyasint,omitempty"`
}

// PrincipalLoginName sets the LoginName of a user who has logged in at the reporting node. Its result is the
// *gallery.Principal.
type PrincipalLoginName struct {
	ID   gallery.PrincipalID `cbor:"1,keyasint"`
	Name string              `cbor:"2,keyasint,omitempty"`
	// Groups replaces the user's LoginGroups, unless those were asserted later.
	Groups *gallery.LoginGroups `cbor:"3,keyasint,omitempty" since:"20"`
}

// PrincipalSetMember adds a principal to a group of its tenant, or removes it. Its result is the *gallery.Principal.
type PrincipalSetMember struct {
	ID     gallery.PrincipalID `cbor:"1,keyasint"`
	Group  gallery.PrincipalID `cbor:"2,keyasint"`
	Member bool                `cbor:"3,keyasint,omitempty"`
}

// ACLBootstrap creates the first owner: a service principal of the default tenant with the role Owner at the root
// scope. It succeeds once per cluster, and then fails with ErrConflict. Its result is the *gallery.Principal.
type ACLBootstrap struct {
	Principal  gallery.Principal    `cbor:"1,keyasint"`
	Assignment gallery.AssignmentID `cbor:"2,keyasint"`
	Role       gallery.RoleID       `cbor:"3,keyasint"` // Owner's id
}

func (*PrincipalPut) Kind() Kind          { return KindPrincipalPut }
func (*PrincipalDelete) Kind() Kind       { return KindPrincipalDelete }
func (*PrincipalAddSecret) Kind() Kind    { return KindPrincipalAddSecret }
func (*PrincipalRemoveSecret) Kind() Kind { return KindPrincipalRemoveSecret }
func (*PrincipalSetDisabled) Kind() Kind  { return KindPrincipalSetDisabled }
func (*PrincipalSetMember) Kind() Kind    { return KindPrincipalSetMember }
func (*PrincipalLoginName) Kind() Kind    { return KindPrincipalLoginName }
func (*ACLBootstrap) Kind() Kind          { return KindACLBootstrap }

func (c *PrincipalPut) Check() error { return c.Principal.Validate() }

func (c *PrincipalDelete) Check() error { return checkID("id", c.ID) }

func (c *PrincipalLoginName) Check() error { return checkID("id", c.ID) }

func (c *PrincipalAddSecret) Check() error { return first(checkID("id", c.ID), c.Secret.Validate()) }

func (c *PrincipalRemoveSecret) Check() error {
	return first(checkID("id", c.ID), checkID("secret", c.Secret))
}

func (c *PrincipalSetDisabled) Check() error { return checkID("id", c.ID) }

func (c *PrincipalSetMember) Check() error {
	if c.ID == c.Group {
		return invalid("group", "a group cannot be a member of itself")
	}
	return first(checkID("id", c.ID), checkID("group", c.Group))
}

func (c *ACLBootstrap) Check() error {
	if c.Principal.Kind != gallery.KindServicePrincipal {
		return invalid("kind", "a service principal")
	}
	return first(c.Principal.Validate(), checkID("assignment", c.Assignment), checkID("role", c.Role))
}

func (c *PrincipalPut) Action(Resolver) Action {
	return identityTarget("principals", c.Principal.ID).write()
}

func (c *PrincipalDelete) Action(Resolver) Action { return identityTarget("principals", c.ID).delete() }

func (c *PrincipalSetDisabled) Action(Resolver) Action {
	return identityTarget("principals", c.ID).write()
}

func (c *PrincipalSetMember) Action(Resolver) Action {
	return identityTarget("principals", c.ID).action("setMembership")
}

func (c *PrincipalAddSecret) Action(Resolver) Action {
	return identityTarget("principals", c.ID).action("addSecret")
}

func (c *PrincipalRemoveSecret) Action(Resolver) Action {
	return identityTarget("principals", c.ID).action("removeSecret")
}

func (c *ACLBootstrap) Action(Resolver) Action {
	return identityTarget("principals", c.Principal.ID).action("bootstrap")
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
