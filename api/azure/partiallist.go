package azure

import (
	"errors"
	"net/http"
	"slices"

	"loggia/gallery"
)

// allowPartialList takes the result of a route's permission check. It lets a caller whose role is below the scope of a
// list proceed, and limits the list to what that role covers.
func (r *request) allowPartialList(route *route, scope string, refusal error) error {
	if !route.filtered || r.wholeList || !errors.Is(refusal, gallery.ErrForbidden) {
		return refusal
	}
	reach := r.h.o.Access.ReachBelow(r.Context(), route.action, scope)
	if len(reach) == 0 {
		return refusal
	}
	r.reach = reach
	return nil
}

// reads reports whether a list may contain the resource with this id.
func (r *request) reads(id string) bool { return r.reach == nil || r.reach.Covers(id) }

// readable removes the rows that the caller may not read. It must come before paging, because a next link names a row.
func readable[T any](r *request, rows []T, id func(T) string) []T {
	if r.reach == nil {
		return rows
	}
	return slices.DeleteFunc(slices.Clone(rows), func(row T) bool { return !r.reads(id(row)) })
}

// hideMissingParent takes the result of a route. A partial list is empty if its parent is missing, because the caller
// may not read the parent.
func (r *request) hideMissingParent(a answer, err error) (answer, error) {
	if r.reach != nil && err != nil && toFault(err).Code.Status() == http.StatusNotFound {
		return ok(page{Value: []any{}}), nil
	}
	return a, err
}
