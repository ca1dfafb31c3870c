package command

import "loggia/gallery"

func roleDefs() []Def {
	return from(2,
		def[RolePut, *RolePut, gallery.RoleDefinition](KindRolePut, "roleDefinition.put"),
		def[RoleDelete, *RoleDelete, noValue](KindRoleDelete, "roleDefinition.delete"),
		def[AssignmentPut, *AssignmentPut, gallery.RoleAssignment](KindAssignmentPut, "roleAssignment.put"),
		def[AssignmentDelete, *AssignmentDelete, gallery.RoleAssignment](KindAssignmentDelete, "roleAssignment.delete"),
	)
}

// RolePut creates or replaces a custom role. The proposer must validate its action patterns with package rbac. It fails
// with ErrConflict if a built-in role or another role of the tenant has the same name. Its result is the
// *gallery.RoleDefinition.
type RolePut struct {
	Role gallery.RoleDefinition `cbor:"1,keyasint"`
	If   Precondition           `cbor:"2,keyasint,omitzero"`
}

// RoleDelete removes a custom role. It fails with ErrInUse if the role is assigned.
type RoleDelete struct {
	ID gallery.RoleID `cbor:"1,keyasint"`
	If Precondition   `cbor:"2,keyasint,omitzero"`
}

// AssignmentPut assigns a role to a principal at a scope, or updates an assignment's description. It fails with
// ErrAssignmentExists if the same assignment exists under another id. Its result is the *gallery.RoleAssignment.
type AssignmentPut struct {
	Assignment gallery.RoleAssignment `cbor:"1,keyasint"`
	If         Precondition           `cbor:"2,keyasint,omitzero"`
}

// AssignmentDelete removes a role assignment. Its result is the deleted *gallery.RoleAssignment.
type AssignmentDelete struct {
	Scope string               `cbor:"1,keyasint"`
	ID    gallery.AssignmentID `cbor:"2,keyasint"`
	If    Precondition         `cbor:"3,keyasint,omitzero"`
}

func (*RolePut) Kind() Kind          { return KindRolePut }
func (*RoleDelete) Kind() Kind       { return KindRoleDelete }
func (*AssignmentPut) Kind() Kind    { return KindAssignmentPut }
func (*AssignmentDelete) Kind() Kind { return KindAssignmentDelete }

func (c *RolePut) Check() error { return c.Role.Validate() }

func (c *RoleDelete) Check() error { return checkID("id", c.ID) }

func (c *AssignmentPut) Check() error { return c.Assignment.Validate() }

func (c *AssignmentDelete) Check() error {
	if !gallery.ValidScope(c.Scope) {
		return invalid("scope", "must be a full resource id")
	}
	return checkID("id", c.ID)
}
