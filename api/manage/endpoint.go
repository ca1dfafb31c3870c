package manage

import (
	"context"
	"net/http"

	"loggia/api/resource"
	"loggia/api/v1"
)

// The helpers below serve the kinds that have etags. Ref identifies a resource, Row is what a change edits, View is what
// the service returns and Body is the response.

func get[Ref, View, Body any](r *http.Request, refOf func(*http.Request) (Ref, error),
	load func(context.Context, Ref) (View, error), encode func(View) Body) (out Body, err error) {
	ref, err := refOf(r)
	if err != nil {
		return out, err
	}
	view, err := load(r.Context(), ref)
	if err != nil {
		return out, err
	}
	return encode(view), nil
}

// update serves PUT and PATCH.
func update[Ref, Row, View, Body any](r *http.Request, refOf func(*http.Request) (Ref, error),
	save func(context.Context, Ref, resource.Write, resource.Change[Row]) (View, error),
	change resource.Change[Row], encode func(View) Body) (out Body, err error) {
	ref, write, err := parseWrite(r, refOf)
	if err != nil {
		return out, err
	}
	view, err := save(r.Context(), ref, write, change)
	if err != nil {
		return out, err
	}
	return encode(view), nil
}

// with returns the change that applies a request body to a row.
func with[Row, Body any](apply func(*Row, Body) error, in Body) resource.Change[Row] {
	return func(row *Row) error { return apply(row, in) }
}

func remove[Ref any](r *http.Request, refOf func(*http.Request) (Ref, error),
	drop func(context.Context, Ref, resource.Write) error) error {
	ref, write, err := parseWrite(r, refOf)
	if err != nil {
		return err
	}
	return drop(r.Context(), ref, write)
}

func parseWrite[Ref any](r *http.Request, refOf func(*http.Request) (Ref, error)) (Ref, resource.Write, error) {
	write := resource.Write{Group: resource.ScopeOf(r.Context()).Group, MustExist: r.Method == http.MethodPatch}
	ref, err := refOf(r)
	if err == nil {
		write.If, err = condition(r)
	}
	return ref, write, err
}

// ETagOf returns the etag of a response body whose kind supports conditional writes, or else "".
func ETagOf(body any) string {
	switch body := body.(type) {
	case v1.Gallery:
		return body.ETag
	case v1.Image:
		return body.ETag
	case v1.Version:
		return body.ETag
	case v1.Channel:
		return body.ETag
	case v1.WaveRollout:
		return body.ETag
	case v1.Host:
		return body.ETag
	case v1.Snapshot:
		return body.ETag
	}
	return ""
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
