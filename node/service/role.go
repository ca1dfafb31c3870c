package service

import (
	"context"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
)

// RoleDefinitions lists the custom roles of the subscription's tenant. The root scope has none.
func (s *Roles) RoleDefinitions(_ context.Context, id gallery.SubscriptionID) ([]gallery.RoleDefinition, error) {
	v := s.o.State.View()
	sub := v.Subscription(id)
	if sub == nil {
		return nil, nil
	}
	return values(v.Roles(sub.Tenant)), nil
}

// PutRoleDefinition creates or replaces a custom role.
func (s *Roles) PutRoleDefinition(ctx context.Context, d gallery.RoleDefinition, w resource.Write) (gallery.RoleDefinition, error) {
	return commit[gallery.RoleDefinition](ctx, s.core, w, &command.RolePut{Role: d, If: precondition(w)})
}

// DeleteRoleDefinition deletes a custom role.
func (s *Roles) DeleteRoleDefinition(ctx context.Context, id gallery.RoleID, w resource.Write) error {
	_, err := s.submit(ctx, w, &command.RoleDelete{ID: id, If: precondition(w)})
	return err
}

// RoleAssignments lists the role assignments of all tenants.
func (s *Roles) RoleAssignments(context.Context) ([]gallery.RoleAssignment, error) {
	return values(s.o.State.View().AssignmentsUnder(gallery.RootScope)), nil
}

// PutRoleAssignment creates a role assignment.
func (s *Roles) PutRoleAssignment(ctx context.Context, a gallery.RoleAssignment, w resource.Write) (gallery.RoleAssignment, error) {
	return commit[gallery.RoleAssignment](ctx, s.core, w, &command.AssignmentPut{Assignment: a, If: precondition(w)})
}

// DeleteRoleAssignment deletes a role assignment.
func (s *Roles) DeleteRoleAssignment(ctx context.Context, a gallery.RoleAssignment, w resource.Write) error {
	_, err := s.submit(ctx, w, &command.AssignmentDelete{Scope: a.Scope, ID: a.ID, If: precondition(w)})
	return err
}

// PrincipalByID returns a principal of any tenant.
func (s *Roles) PrincipalByID(_ context.Context, id gallery.PrincipalID) (gallery.Principal, error) {
	return found(s.o.State.View().Principal(id), "get principal", string(id))
}
