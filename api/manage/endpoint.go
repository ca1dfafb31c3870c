package manage

import (
	"context"
	"net/http"

	"loggia/api/resource"
	"loggia/api/respond"
)

// endpoint serves one kind of resource. Ref identifies it, Row is what a change edits and View is what the
// service returns.
type endpoint[Ref, Row, View any] struct {
	ref    func(*http.Request) (Ref, error)
	update func(context.Context, Ref, resource.Write, resource.Change[Row]) (View, error)
	encode func(View) (body any, etag uint64)
}

func (e endpoint[Ref, Row, View]) respond(w http.ResponseWriter, view View, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	body, tag := e.encode(view)
	w.Header().Set("ETag", `"`+etag(tag)+`"`)
	return body, nil
}

func (e endpoint[Ref, Row, View]) get(load func(context.Context, Ref) (View, error)) answer {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		ref, err := e.ref(r)
		if err != nil {
			return nil, err
		}
		view, err := load(r.Context(), ref)
		return e.respond(w, view, err)
	}
}

func (e endpoint[Ref, Row, View]) delete(remove func(context.Context, Ref, resource.Write) error) answer {
	return func(_ http.ResponseWriter, r *http.Request) (any, error) {
		ref, write, err := e.parseWrite(r)
		if err != nil {
			return nil, err
		}
		return nil, remove(r.Context(), ref, write)
	}
}

// updating serves PUT or PATCH: apply copies the request body into the row, and options read write options from it.
func updating[Ref, Row, View, Body any](e endpoint[Ref, Row, View], apply func(*Row, Body) error,
	options ...func(*resource.Write, Body)) answer {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		var in Body
		if err := respond.Decode(w, r, &in); err != nil {
			return nil, err
		}
		ref, write, err := e.parseWrite(r)
		if err != nil {
			return nil, err
		}
		for _, option := range options {
			option(&write, in)
		}
		view, err := e.update(r.Context(), ref, write, func(row *Row) error { return apply(row, in) })
		return e.respond(w, view, err)
	}
}

func (e endpoint[Ref, Row, View]) parseWrite(r *http.Request) (Ref, resource.Write, error) {
	write := resource.Write{Group: resource.ScopeOf(r.Context()).Group, MustExist: r.Method == http.MethodPatch}
	ref, err := e.ref(r)
	if err == nil {
		write.If, err = condition(r)
	}
	return ref, write, err
}

// assign copies a field of a patch if it is present.
func assign[T any](field, patch *T) {
	if patch != nil {
		*field = *patch
	}
}

func each[A, B any](in []A, f func(A) B) []B {
	out := make([]B, 0, len(in))
	for _, a := range in {
		out = append(out, f(a))
	}
	return out
}
