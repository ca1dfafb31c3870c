package machine

import (
	"fmt"

	"loggia/fsm/command"
	"loggia/gallery"
)

func fail(kind gallery.Kind, resource, message string, args ...any) error {
	return &gallery.Error{Kind: kind, Resource: resource, Message: fmt.Sprintf(message, args...)}
}

func invalid(resource, field, rule string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrInvalid, Resource: resource, Field: field, Message: fmt.Sprintf(rule, args...)}
}

func notFound(what string, id any) error {
	return fail(gallery.ErrNotFound, fmt.Sprint(id), "no such %s", what)
}

// checkPrecondition checks a precondition against a resource's etag, which is 0 if the resource does not exist.
func checkPrecondition(p command.Precondition, resource string, etag uint64) error {
	switch {
	case p.Absent && etag != 0:
		return fail(gallery.ErrPrecondition, resource, "it exists already")
	case p.Exists && etag == 0:
		return fail(gallery.ErrPrecondition, resource, "it does not exist")
	case p.ETag != 0 && p.ETag != etag:
		return fail(gallery.ErrPrecondition, resource,
			"the etag does not match because the resource was modified; read it again and retry")
	}
	return nil
}

// withResource sets the Resource of a *gallery.Error that has none.
func withResource(err error, resource string) error {
	if e, ok := err.(*gallery.Error); ok && e.Resource == "" {
		c := *e
		c.Resource = resource
		return &c
	}
	return err
}
