package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/node/auth/tokens"
)

// Check returns nil if the context's caller may perform action at scope, which is a canonical id. A refusal is a
// gallery.ErrForbidden that names the client, object, action and scope. Without a caller, the error is a
// gallery.ErrUnauthenticated.
func (a *Access) Check(ctx context.Context, action, scope string) error {
	p, ok := authn.From(ctx)
	switch {
	case !ok:
		return refused("the request is not authenticated")
	case p.Operator():
		return a.still(a.o.State(), p)
	}
	v := a.o.State()
	if err := a.still(v, p); err != nil {
		return err
	}
	d := rbac.Evaluate(assignments(v, p, tenantOf(v, scope)), action, false, scope)
	a.o.Log.Debug("access", "allowed", d.Allowed, "principal", p.ID, "action", action, "scope", scope, "why", d.Reason())
	if d.Allowed {
		return nil
	}
	return Forbidden(p, action, fmt.Sprintf("over scope '%s' or the scope is invalid", scope))
}

// still fails if the caller's credential is no longer valid. It can expire or be revoked during a long response.
func (a *Access) still(v View, p authn.Principal) error {
	if p.Host != "" {
		return stillHost(v, p)
	}
	if p.Token != "" && v.AccessToken(p.Token) == nil {
		return refused("the access token is unknown or revoked")
	}
	if !p.Until.IsZero() && a.o.Clock.Now().After(p.Until.Add(tokens.Skew)) {
		return expired("the access token has expired")
	}
	if row := v.Principal(p.ID); !p.Operator() && (row == nil || row.Disabled) {
		return errGone
	}
	return nil
}

// Forbidden returns a refusal in Azure's wording. where names the scope.
func Forbidden(p authn.Principal, action, where string) error {
	return &gallery.Error{
		Kind: gallery.ErrForbidden,
		Op:   action,
		Message: fmt.Sprintf(
			"The client '%s' with object id '%s' does not have authorization to perform action '%s' %s. "+
				"If access was recently granted, please refresh your credentials.",
			p.Client(), p.ID, action, where),
	}
}

// Sees reports whether the subscription exists and the caller belongs to its tenant or has any right in it. Other
// subscriptions must be reported to the caller as missing (S2).
func (a *Access) Sees(ctx context.Context, sub gallery.SubscriptionID) bool {
	p, ok := authn.From(ctx)
	v := a.o.State()
	tenant, there := subscriptionTenant(v, sub)
	if !ok || !there {
		return false
	}
	if p.Operator() || p.Tenant == tenant {
		return true
	}
	return reaches(assignments(v, p, tenant), sub)
}

// Is reports whether actor, a name that was recorded with a write, is the caller.
func (a *Access) Is(ctx context.Context, actor string) bool {
	p, ok := authn.From(ctx)
	return ok && (p.Operator() || actor == p.Actor())
}

// Permissions returns what the caller may do at a scope.
func (a *Access) Permissions(ctx context.Context, scope string) []rbac.Permission {
	p, ok := authn.From(ctx)
	if !ok {
		return nil
	}
	if p.Operator() {
		return []rbac.Permission{{Actions: []string{"*"}}}
	}
	v := a.o.State()
	return rbac.Permissions(assignments(v, p, tenantOf(v, scope)), scope)
}

// Reach returns the scopes of a tenant at which the caller may perform action. It filters a whole list with one lookup.
func (a *Access) Reach(ctx context.Context, tenant gallery.TenantID, action string) rbac.Reach {
	p, ok := authn.From(ctx)
	switch {
	case !ok:
		return nil
	case p.Operator():
		return rbac.Reach{rbac.Root}
	}
	return rbac.Where(assignments(a.o.State(), p, tenant), action, false)
}

func subscriptionTenant(v View, sub gallery.SubscriptionID) (gallery.TenantID, bool) {
	if row := v.Subscription(sub); row != nil {
		return row.Tenant, true
	}
	return "", false
}

// tenantOf returns the tenant whose role assignments apply at a scope. That is the subscription's tenant, or the
// default tenant for the root scope.
func tenantOf(v View, scope string) gallery.TenantID {
	segments := strings.SplitN(strings.TrimPrefix(scope, "/"), "/", 3)
	if len(segments) >= 2 && strings.EqualFold(segments[0], "subscriptions") {
		tenant, _ := subscriptionTenant(v, gallery.SubscriptionID(strings.ToLower(segments[1])))
		return tenant
	}
	if c := v.Cluster(); c != nil {
		return c.Tenant
	}
	return ""
}

// assignments collects the role assignments of a principal and its groups in a tenant. An assignment never applies
// outside its tenant, even if its scope is the root (S2).
func assignments(v View, p authn.Principal, tenant gallery.TenantID) []rbac.Assignment {
	var out []rbac.Assignment
	if tenant == "" {
		return nil
	}
	if p.Host != "" {
		return hostAssignments(v, p.Host)
	}
	gather := func(id gallery.PrincipalID) {
		for _, row := range v.AssignmentsOf(id) {
			if row.Tenant != tenant {
				continue
			}
			if name, perms := role(v, row.Role, tenant); len(perms) > 0 {
				out = append(out, rbac.Assignment{ID: string(row.ID), Role: name, Scope: row.Scope, Permissions: perms})
			}
		}
	}
	gather(p.ID)
	for _, g := range p.Groups {
		gather(g)
	}
	return out
}

// role returns the name and permissions of a built-in role or of one of the tenant's custom roles.
func role(v View, id gallery.RoleID, tenant gallery.TenantID) (string, []rbac.Permission) {
	if b, ok := rbac.BuiltInByID(string(id)); ok {
		return b.Name, b.Permissions
	}
	row := v.Role(id)
	if row == nil || row.Tenant != tenant {
		return "", nil
	}
	out := make([]rbac.Permission, 0, len(row.Permissions))
	for _, p := range row.Permissions {
		out = append(out, rbac.Permission(p))
	}
	return row.Name, out
}

// AllowedWithin reports whether the caller may do an action on a subscription or on one of its resource groups.
// A role on a single resource does not count.
func (a *Access) AllowedWithin(ctx context.Context, sub *gallery.Subscription, action string) bool {
	const groupDepth = 4 // slashes in the id of a resource group
	return slices.ContainsFunc(a.Reach(ctx, sub.Tenant, action), func(scope string) bool {
		return rbac.Covers(scope, sub.ID.Scope()) || rbac.Covers(sub.ID.Scope(), scope) && strings.Count(scope, "/") == groupDepth
	})
}

// ReachBelow returns the scopes at or below scope at which the caller may do an action.
func (a *Access) ReachBelow(ctx context.Context, action, scope string) rbac.Reach {
	return slices.DeleteFunc(a.Reach(ctx, tenantOf(a.o.State(), scope), action), func(granted string) bool {
		return !rbac.Covers(scope, granted)
	})
}
