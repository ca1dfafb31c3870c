package identity

import (
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

func rolePut(e *apply.Entry, c *command.RolePut) (*gallery.RoleDefinition, error) {
	row := c.Role
	name := string(row.ID)
	old := e.Role(row.ID)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	if err := checkRole(e.View, &row, old); err != nil {
		return nil, err
	}
	row.Created = e.Now()
	row.CreatedBy = e.Principal
	if old != nil {
		row.Created = old.Created
		row.CreatedBy = old.CreatedBy
	}
	row.ETag = e.Index()
	row.Updated = e.Now()
	row.UpdatedBy = e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func checkRole(view *state.View, row, old *gallery.RoleDefinition) error {
	name := string(row.ID)
	if isBuiltInRole(view, name) {
		return apply.Fail(gallery.ErrNotAllowed, name, "a built-in role cannot be changed")
	}
	if old != nil && old.Tenant != row.Tenant {
		return &gallery.Error{Kind: gallery.ErrImmutable, Resource: name, Field: "tenant", Message: "a role cannot move to another tenant"}
	}
	if view.Tenant(row.Tenant) == nil {
		return apply.Invalid(name, "tenant", "no tenant %s", row.Tenant)
	}
	keepsName := old != nil && strings.EqualFold(old.Name, row.Name) // a custom role may predate the built-in role of that name
	if builtIn, is := rbac.BuiltInByName(row.Name); is && isBuiltInRole(view, builtIn.ID) && !keepsName {
		return apply.Conflict(name, "properties.roleName", "a built-in role has this name")
	}
	if twin := view.RoleByName(row.Tenant, row.Name); twin != nil && twin.ID != row.ID {
		return apply.Conflict(name, "properties.roleName", "role "+string(twin.ID)+" has this name")
	}
	return nil
}

// isBuiltInRole reports whether the entry's cluster version has a built-in role with this id.
func isBuiltInRole(view *state.View, id string) bool {
	role, ok := rbac.BuiltInByID(id)
	return ok && (rbac.BuiltInSince(role.ID) == 0 || apply.Knows(view, rbac.BuiltInSince(role.ID)))
}

func roleDelete(e *apply.Entry, c *command.RoleDelete) (*apply.None, error) {
	row := e.Role(c.ID)
	if row == nil {
		return nil, apply.NotFound("role definition", c.ID)
	}
	if err := apply.CheckPrecondition(c.If, string(c.ID), row.ETag); err != nil {
		return nil, err
	}
	if used := e.AssignmentsOfRole(c.ID); len(used) > 0 {
		return nil, apply.Fail(gallery.ErrInUse, string(c.ID), "it is assigned by %s",
			apply.DescribeList(used, "role assignment", func(a *gallery.RoleAssignment) string { return string(a.ID) }))
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func assignmentPut(e *apply.Entry, c *command.AssignmentPut) (*gallery.RoleAssignment, error) {
	row := c.Assignment
	name := string(row.ID)
	old := e.Assignment(row.Scope, row.ID)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}

	row.Created = e.Now()
	row.CreatedBy = e.Principal
	if old != nil {
		if err := row.CheckUpdate(old); err != nil {
			return nil, apply.WithResource(err, name)
		}
		row.Scope = old.Scope
		row.PrincipalKind = old.PrincipalKind
		row.Created = old.Created
		row.CreatedBy = old.CreatedBy
	} else if err := prepareNewAssignment(e.View, &row); err != nil {
		return nil, err
	}

	row.ETag = e.Index()
	row.Updated = e.Now()
	row.UpdatedBy = e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

// prepareNewAssignment checks a new role assignment and fills in its principal's kind.
func prepareNewAssignment(view *state.View, row *gallery.RoleAssignment) error {
	name := string(row.ID)
	p := view.Principal(row.Principal)
	if p == nil {
		return apply.Invalid(name, "properties.principalId", "no principal %s", row.Principal)
	}
	if row.PrincipalKind != "" && row.PrincipalKind != p.Kind {
		return apply.Invalid(name, "properties.principalType", "principal %s is a %s", p.ID, p.Kind)
	}
	row.PrincipalKind = p.Kind
	if !isBuiltInRole(view, string(row.Role)) {
		if r := view.Role(row.Role); r == nil || r.Tenant != row.Tenant {
			return apply.Invalid(name, "properties.roleDefinitionId", "no role %s", row.Role)
		}
	}
	sub, in := apply.SubscriptionOf(row.Scope)
	if in {
		if s := view.Subscription(sub); s == nil || s.Tenant != row.Tenant {
			return apply.NotFound("subscription", sub)
		}
	}
	if twin := view.AssignmentOf(row.Principal, row.Role, row.Scope); twin != nil {
		return apply.Fail(gallery.ErrAssignmentExists, name, "the role assignment already exists; its id is %s", twin.ID)
	}
	return nil
}

func assignmentDelete(e *apply.Entry, c *command.AssignmentDelete) (*gallery.RoleAssignment, error) {
	row := e.Assignment(c.Scope, c.ID)
	if row == nil {
		return nil, apply.NotFound("role assignment", c.ID)
	}
	if err := apply.CheckPrecondition(c.If, string(c.ID), row.ETag); err != nil {
		return nil, err
	}
	state.Delete(e.Tx, row)
	return row, nil
}

// DropAssignments deletes the role assignments at and below a scope that is being deleted, so that a new resource of
// the same name does not inherit them.
func DropAssignments(tx *state.Tx, scope string) {
	for _, a := range tx.AssignmentsUnder(scope) {
		state.Delete(tx, a)
	}
}
