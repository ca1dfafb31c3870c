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
