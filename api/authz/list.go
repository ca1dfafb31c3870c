package authz

import (
	"context"
	"errors"
	"net/http"

	"loggia/api/resource"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// listFilter limits a list to the part that the caller may read.
type listFilter struct {
	reach  rbac.Reach
	refuse func() error // logs and returns the refusal of the whole list
}

type listFilterKey struct{}

// admit checks the permission of a request. If the caller may read only a part of a list, it adds the filter.
func (g *Guard) admit(rule *Rule, names Names, r *http.Request) (*http.Request, error) {
	allowed := func() error { return g.allowed(rule, names, r) }
	if !rule.Filtered || resource.IsSharedRoute(r.Context()) {
		return r, allowed()
	}
	ctx, t := r.Context(), rule.target(names, r)
	if err := g.access.Check(ctx, t.Action, t.Scope); !errors.Is(err, gallery.ErrForbidden) {
		return r, err
	}
	reach := g.access.ReachBelow(ctx, t.Action, t.Scope)
	if len(reach) == 0 {
		return r, allowed()
	}
	return r.WithContext(context.WithValue(ctx, listFilterKey{}, listFilter{reach, allowed})), nil
}

// Readable takes the rows of a Filtered route and the error of loading them, and returns those that the caller may read.
// A caller with a narrower role who may read none is refused, whether or not the parent of the list exists.
func Readable[T any](ctx context.Context, rows []T, err error, id func(T) string) ([]T, error) {
	filter, filtered := ctx.Value(listFilterKey{}).(listFilter)
	if !filtered {
		return rows, err
	}
	if err != nil && !errors.Is(err, gallery.ErrNotFound) {
		return nil, err
	}
	var readable []T
	for _, row := range rows {
		if filter.reach.Covers(id(row)) {
			readable = append(readable, row)
		}
	}
	if len(readable) == 0 {
		return nil, filter.refuse()
	}
	return readable, nil
}
