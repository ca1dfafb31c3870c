package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/google/uuid"

	"loggia/api/azure/armid"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/gallery/rbac"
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

func (s *Roles) PutRoleAssignment(ctx context.Context, a gallery.RoleAssignment, w resource.Write) (gallery.RoleAssignment, error) {
	return commit[gallery.RoleAssignment](ctx, s.core, w, &command.AssignmentPut{Assignment: a, If: precondition(w)})
}

func (s *Roles) DeleteRoleAssignment(ctx context.Context, a gallery.RoleAssignment, w resource.Write) error {
	_, err := s.submit(ctx, w, &command.AssignmentDelete{Scope: a.Scope, ID: a.ID, If: precondition(w)})
	return err
}

// PrincipalByID returns a principal of any tenant.
func (s *Roles) PrincipalByID(_ context.Context, id gallery.PrincipalID) (gallery.Principal, error) {
	return found(s.o.State.View().Principal(id), "get principal", string(id))
}

func (s *Roles) Roles(ctx context.Context) ([]rbac.Role, error) {
	tenant, err := s.tenant(ctx, "")
	if err != nil {
		return nil, err
	}
	out := rbac.BuiltIns()
	for _, r := range s.o.State.View().Roles(tenant) {
		out = append(out, rbac.Role{ID: string(r.ID), Name: r.Name, Description: r.Description})
	}
	return out, nil
}

// role finds a role by its name or id. The result includes the scopes at which it may be assigned.
func role(v *state.View, tenant gallery.TenantID, name string) (rbac.Role, error) {
	row := v.RoleByName(tenant, name)
	if r, ok := rbac.BuiltInByName(name); ok && row == nil { // a custom role can be older than the built-in one
		return r, nil
	}
	if r, ok := rbac.BuiltInByID(name); ok {
		return r, nil
	}
	if row == nil {
		row = v.Role(gallery.RoleID(strings.ToLower(name)))
	}
	if row == nil || row.Tenant != tenant {
		return rbac.Role{}, notFound("find role", name)
	}
	return rbac.Role{ID: string(row.ID), Name: row.Name, AssignableScopes: row.AssignableScopes}, nil
}

func withNames(ctx context.Context, v *state.View, a *gallery.RoleAssignment) resource.Assignment {
	out := resource.Assignment{RoleAssignment: *a}
	if p := v.Principal(a.Principal); p != nil && visible(ctx, p.Tenant) {
		out.PrincipalName = p.Name
	}
	if r, err := role(v, a.Tenant, string(a.Role)); err == nil {
		out.RoleName = r.Name
	}
	return out
}

func (s *Roles) Assignments(ctx context.Context, principal string) ([]resource.Assignment, error) {
	v := s.o.State.View()
	rows := v.AssignmentsUnder(gallery.RootScope)
	if principal != "" {
		p, err := s.principal(ctx, v, principal)
		if err != nil {
			return nil, err
		}
		rows = v.AssignmentsOf(p.ID)
	}
	var out []resource.Assignment
	for _, a := range rows {
		if visible(ctx, a.Tenant) {
			out = append(out, withNames(ctx, v, a))
		}
	}
	return out, nil
}

// scope parses a scope and returns its tenant. An empty scope means the request's subscription or resource group.
func (s *Roles) scope(ctx context.Context, v *state.View, text string) (string, gallery.TenantID, error) {
	c, err := s.defaults(v)
	if err != nil {
		return "", "", err
	}

	if text == "" {
		selected := resource.ScopeOf(ctx)
		text = cmp.Or(selected.Subscription, c.Subscription).Scope()
		if selected.Group != "" {
			text = gallery.GroupRef(selected).Scope()
		}
	}

	if !strings.HasPrefix(text, "/") && !strings.HasPrefix(strings.ToLower(text), "subscriptions/") {
		if text, err = scopeOfName(ctx, v, c, text); err != nil {
			return "", "", err
		}
	}
	id, err := armid.ParseID(text)
	onlySlashes := len(text) > 1 && strings.Trim(text, "/") == "" // $GALLERY/$IMAGE/$VERSION with unset variables
	if err != nil || onlySlashes || rbac.ValidateScope(id.String()) != nil {
		return "", "", &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Field:   "scope",
			Message: "must be GALLERY[/IMAGE[/CHANNEL or VERSION]], /, or the id of a subscription, a resource group or a resource",
			Err:     err,
		}
	}

	if id.IsRoot() {
		return rbac.Root, c.Tenant, nil
	}
	sub := v.Subscription(id.Subscription())
	if sub == nil {
		return id.String(), c.Tenant, nil // only the operator passes the permission check here, and gets a specific error later
	}
	return id.String(), sub.Tenant, nil
}

// scopeOfName returns the id of GALLERY[/IMAGE[/CHANNEL or VERSION]] in the request's subscription. It need not exist.
func scopeOfName(ctx context.Context, v *state.View, c *gallery.Cluster, name string) (string, error) {
	selected := resource.ScopeOf(ctx)
	first, _, _ := strings.Cut(name, "/")
	g := &gallery.Gallery{
		Ref:           gallery.GalleryRef{Subscription: cmp.Or(selected.Subscription, c.Subscription), Gallery: gallery.GalleryName(first)},
		ResourceGroup: cmp.Or(string(selected.Group), gallery.DefaultGroup),
	}
	return gallery.ScopeOfName(cmp.Or(v.Gallery(g.Ref), g).Scope(), name)
}

func (s *Roles) Assign(ctx context.Context, r gallery.RoleAssignment) (resource.Assignment, error) {
	v := s.o.State.View()
	scope, tenant, err := s.scope(ctx, v, r.Scope)
	if err != nil {
		return resource.Assignment{}, err
	}
	if err := s.o.Access.Allowed(ctx, "Microsoft.Authorization/roleAssignments/write", scope, cmp.Or(r.Scope, scope)); err != nil {
		return resource.Assignment{}, err
	}

	name := string(r.Principal)
	p, err := s.assignee(ctx, v, name, tenant)
	if err != nil {
		return resource.Assignment{}, err
	}
	byID := strings.EqualFold(name, string(p.ID)) || strings.EqualFold(name, string(p.AppID))
	if scope == rbac.Root && p.Tenant != tenant && !byID {
		return resource.Assignment{}, &gallery.Error{
			Kind:  gallery.ErrInvalid,
			Op:    "assign role",
			Field: "scope",
			Message: fmt.Sprintf(
				"this scope is the default tenant and the cluster, but %.100q belongs to another tenant; "+
					"assign the role on one of that tenant's subscriptions, or confirm with the object id %s", r.Principal, p.ID),
		}
	}

	what, err := role(v, tenant, string(r.Role))
	if err != nil {
		return resource.Assignment{}, err
	}
	if !what.AssignableAt(scope) {
		return resource.Assignment{}, &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Op:      "assign role",
			Field:   "scope",
			Message: fmt.Sprintf("the role %s cannot be assigned at this scope", what.Name),
		}
	}

	made, err := put[gallery.RoleAssignment](ctx, s.core, &command.AssignmentPut{If: command.Precondition{Absent: true},
		Assignment: gallery.RoleAssignment{
			ID:            gallery.AssignmentID(uuid.NewString()),
			Tenant:        tenant,
			Scope:         scope,
			Principal:     p.ID,
			PrincipalKind: p.Kind,
			Role:          gallery.RoleID(what.ID),
		}})
	if errors.Is(err, gallery.ErrAssignmentExists) {
		if old := s.o.State.View().AssignmentOf(p.ID, gallery.RoleID(what.ID), scope); old != nil {
			return withNames(ctx, s.o.State.View(), old), nil
		}
	}
	if err != nil {
		return resource.Assignment{}, err
	}
	return withNames(ctx, s.o.State.View(), &made), nil
}

// assignee resolves the principal of an assignment in a tenant.
func (s *Roles) assignee(ctx context.Context, v *state.View, name string, tenant gallery.TenantID) (*gallery.Principal, error) {
	if guest := v.Principal(gallery.PrincipalID(strings.ToLower(name))); guest != nil {
		return guest, nil // a principal of another tenant can be named by its object id only
	}
	return s.principal(ctx, v, name, tenant)
}

func (s *Roles) UnassignRole(ctx context.Context, r gallery.RoleAssignment) error {
	if s.repeated(ctx, command.KindAssignmentDelete) {
		return nil
	}
	v := s.o.State.View()
	scope, tenant, err := s.scope(ctx, v, r.Scope)
	if err != nil {
		return err
	}
	if err := s.o.Access.Allowed(ctx, "Microsoft.Authorization/roleAssignments/delete", scope, cmp.Or(r.Scope, scope)); err != nil {
		return err
	}
	p, err := s.assignee(ctx, v, string(r.Principal), tenant)
	if err != nil {
		return err
	}
	what, err := role(v, tenant, string(r.Role))
	if err != nil {
		return err
	}
	a := v.AssignmentOf(p.ID, gallery.RoleID(what.ID), scope)
	if a == nil {
		return errorf(gallery.ErrNotFound, "the role %s is not assigned to %.100q at exactly the scope %s",
			what.Name, r.Principal, cmp.Or(r.Scope, scope))
	}
	_, err = s.propose(ctx, &command.AssignmentDelete{Scope: a.Scope, ID: a.ID})
	return err
}

// Unassign implements manage.Services.Roles. An assignment that the caller may not see is reported as missing.
func (s *Roles) Unassign(ctx context.Context, id string) error {
	if s.repeated(ctx, command.KindAssignmentDelete) {
		return nil
	}
	for _, a := range s.o.State.View().AssignmentsUnder(gallery.RootScope) {
		if string(a.ID) != id || !visible(ctx, a.Tenant) {
			continue
		}
		err := s.o.Access.Allowed(ctx, "Microsoft.Authorization/roleAssignments/delete", a.Scope, id)
		if errors.Is(err, gallery.ErrForbidden) {
			continue
		} else if err != nil {
			return err
		}
		_, err = s.propose(ctx, &command.AssignmentDelete{Scope: a.Scope, ID: a.ID})
		return err
	}
	return notFound("remove role assignment", id)
}

// GalleryAssignments lists the role assignments above, at and below a gallery. Principals of other tenants than the
// caller's have no name.
func (s *Roles) GalleryAssignments(ctx context.Context, g *gallery.Gallery) (out []resource.Assignment, err error) {
	v := s.o.State.View()
	scope := g.Scope()
	if err := s.o.Access.Allowed(ctx, "Microsoft.Authorization/roleAssignments/read", scope, string(g.Ref.Gallery)); err != nil {
		return nil, err
	}
	sub, err := found(v.Subscription(g.Ref.Subscription), "get subscription", string(g.Ref.Subscription))
	if err != nil {
		return nil, err
	}
	for _, row := range v.AssignmentsUnder(gallery.RootScope) {
		if row.Tenant != sub.Tenant || !rbac.Covers(row.Scope, scope) && !rbac.Covers(scope, row.Scope) {
			continue
		}
		out = append(out, withNames(ctx, v, row))
	}
	return out, nil
}
