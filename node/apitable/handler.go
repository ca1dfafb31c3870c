package apitable

import (
	"net/http"

	"loggia/api/manage"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/transfer/wire"
)

// Handler serves a route and describes its bodies. The JSON constructors take the body types from the signature of the
// function, so the OpenAPI document cannot disagree with it.
type Handler struct {
	// Request and Response are a value of the JSON type, a Stream, or nil for no body.
	Request, Response any

	serve func(http.ResponseWriter, *http.Request) error
}

// Stream is a body that is not one JSON value.
type Stream struct {
	MediaType string
	Item      any // a value of the JSON type of its items, if any
}

var (
	file        = Stream{"application/octet-stream", nil}
	records     = Stream{wire.ContentType, nil}
	events      = Stream{"text/event-stream", v1.Event{}}
	scrubEvents = Stream{"application/x-ndjson", v1.CheckEvent{}}
)

// custom is for a handler that decodes the request and writes the response itself.
func custom(serve http.HandlerFunc, request, response any) Handler {
	return Handler{request, response, func(w http.ResponseWriter, r *http.Request) error {
		serve(w, r)
		return nil
	}}
}

// noBody responds with 204.
func noBody(serve func(*http.Request) error) Handler {
	return Handler{serve: func(w http.ResponseWriter, r *http.Request) error {
		err := serve(r)
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
		return err
	}}
}

// jsonOut responds with 200 and the result.
func jsonOut[Out any](serve func(*http.Request) (Out, error)) Handler {
	return Handler{
		Response: *new(Out),
		serve: func(w http.ResponseWriter, r *http.Request) error {
			out, err := serve(r)
			if err != nil {
				return err
			}
			if etag := manage.ETagOf(out); etag != "" {
				w.Header().Set("ETag", `"`+etag+`"`)
			}
			respond.JSON(w, http.StatusOK, out)
			return nil
		},
	}
}

// jsonIn decodes the request body and responds with 204.
func jsonIn[In any](serve func(*http.Request, In) error) Handler {
	return decoding(nil, func(in In) Handler {
		return noBody(func(r *http.Request) error { return serve(r, in) })
	})
}

// jsonInOut decodes the request body and responds with 200 and the result.
func jsonInOut[In, Out any](serve func(*http.Request, In) (Out, error)) Handler {
	return decoding(*new(Out), func(in In) Handler {
		return jsonOut(func(r *http.Request) (Out, error) { return serve(r, in) })
	})
}

func decoding[In any](response any, next func(In) Handler) Handler {
	return Handler{*new(In), response, func(w http.ResponseWriter, r *http.Request) error {
		var in In
		if err := respond.Decode(w, r, &in); err != nil {
			return err
		}
		return next(in).serve(w, r)
	}}
}
