package access

import (
	"context"
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/gallery/rbac"
)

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
