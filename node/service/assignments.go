package service

import (
	"context"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// GalleryAssignments lists the role assignments above, at and below a gallery. Principals of other tenants than the
// caller's have no name.
func (s *Service) GalleryAssignments(ctx context.Context, g *gallery.Gallery) (out []v1.Assignment, err error) {
	v, scope := s.o.State(), g.Scope()
	if err := s.o.Allowed(ctx, "Microsoft.Authorization/roleAssignments/read", scope, string(g.Ref.Gallery)); err != nil {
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
		shown := s.shownAssignment(v, row)
		if p := v.Principal(row.Principal); p != nil && !visible(ctx, p.Tenant) {
			shown.Name = ""
		}
		out = append(out, shown)
	}
	return out, nil
}
