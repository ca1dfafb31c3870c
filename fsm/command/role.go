package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindRolePut          Kind = 160
	KindRoleDelete       Kind = 161
	KindAssignmentPut    Kind = 162
	KindAssignmentDelete Kind = 163
)

var roleDefs = []Def{
	declare[RolePut, gallery.RoleDefinition]("roleDefinition.put", feature.Tenancy, byUser),
	declare[RoleDelete, noValue]("roleDefinition.delete", feature.Tenancy, byUser),
	declare[AssignmentPut, gallery.RoleAssignment]("roleAssignment.put", feature.Tenancy, byUser),
	declare[AssignmentDelete, gallery.RoleAssignment]("roleAssignment.delete", feature.Tenancy, byUser),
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

func (c *RolePut) Action(Resolver) Action { return roleTarget(c.Role.ID).write() }

func (c *RoleDelete) Action(Resolver) Action { return roleTarget(c.ID).delete() }

func (c *AssignmentPut) Action(Resolver) Action {
	return assignmentTarget(c.Assignment.Scope, c.Assignment.ID).write()
}

func (c *AssignmentDelete) Action(Resolver) Action { return assignmentTarget(c.Scope, c.ID).delete() }
