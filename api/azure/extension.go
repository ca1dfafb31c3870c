package azure

import (
	"context"
	"net/http"

	"loggia/api/resource"
)

// extensionKind is a kind of resource that is attached to a scope, has no location and is written synchronously.
type extensionKind[Service, T any] struct {
	service Service // the subject that load, save and remove are methods of
	typ     string
	created int // status of a PUT that creates
	load    func(s Service, ctx context.Context, scope, name string) (T, error)
	save    func(Service, context.Context, T, resource.Write) (T, error)
	remove  func(Service, context.Context, T, resource.Write) error
	repeat  func(Service, context.Context) error // nil if an earlier run of this request removed the resource
	decode  func(*request) (T, error)
	show    func(T) any
	etag    func(T) uint64
	list    func(*request) (answer, error)
}

func (k extensionKind[Service, T]) routes() []route {
	collection := scopeSegment + "/providers/" + k.typ
	return []route{
		{method: http.MethodGet, path: collection, action: k.typ + "/read", do: k.list},
		{method: http.MethodGet, path: collection + "/{name}", action: k.typ + "/read", do: k.get},
		{method: http.MethodPut, path: collection + "/{name}", action: k.typ + "/write", write: true, do: k.put},
		{method: http.MethodDelete, path: collection + "/{name}", action: k.typ + "/delete", write: true, do: k.delete},
	}
}

// stored fails only if the resource does not exist.
func (k extensionKind[Service, T]) stored(r *request) (T, error) {
	return k.load(k.service, r.Context(), r.scope, r.vars["name"])
}

func (k extensionKind[Service, T]) get(r *request) (answer, error) {
	row, err := k.stored(r)
	return ok(k.show(row)).tagged(k.etag(row)), err
}

func (k extensionKind[Service, T]) put(r *request) (answer, error) {
	row, err := k.decode(r)
	if err != nil {
		return answer{}, err
	}
	old, missing := k.stored(r)
	w, err := r.conditional(k.etag(old))
	if err != nil {
		return answer{}, err
	}
	row, err = k.save(k.service, r.Context(), row, w)
	a := ok(k.show(row)).tagged(k.etag(row))
	if missing != nil {
		a.status = k.created
	}
	return a, err
}

func (k extensionKind[Service, T]) delete(r *request) (answer, error) {
	if k.repeat(k.service, r.Context()) == nil {
		return empty(http.StatusOK), nil
	}
	row, missing := k.stored(r)
	w, err := r.conditional(k.etag(row))
	if err != nil || missing != nil {
		return empty(http.StatusNoContent), err
	}
	return empty(http.StatusOK), k.remove(k.service, r.Context(), row, w)
}
