package apply

import (
	"fmt"
	"strings"

	"loggia/fsm/command"
	"loggia/gallery"
)

// TargetsField names the target regions of a version in errors.
const TargetsField = "properties.publishingProfile.targetRegions"

func Fail(kind gallery.Kind, resource, message string, args ...any) error {
	return &gallery.Error{Kind: kind, Resource: resource, Message: fmt.Sprintf(message, args...)}
}

func Invalid(resource, field, rule string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrInvalid, Resource: resource, Field: field, Message: fmt.Sprintf(rule, args...)}
}

func NotFound(what string, id any) error {
	return Fail(gallery.ErrNotFound, fmt.Sprint(id), "no such %s", what)
}

// CheckPrecondition checks a precondition against a resource's etag, which is 0 if the resource does not exist.
func CheckPrecondition(p command.Precondition, resource string, etag uint64) error {
	switch {
	case p.Absent && etag != 0:
		return Fail(gallery.ErrPrecondition, resource, "it exists already")
	case p.Exists && etag == 0:
		return Fail(gallery.ErrPrecondition, resource, "it does not exist")
	case p.ETag != 0 && p.ETag != etag:
		return Fail(gallery.ErrPrecondition, resource,
			"the etag does not match because the resource was modified; read it again and retry")
	}
	return nil
}

// WithResource sets the Resource of a *gallery.Error that has none.
func WithResource(err error, resource string) error {
	if e, ok := err.(*gallery.Error); ok && e.Resource == "" {
		c := *e
		c.Resource = resource
		return &c
	}
	return err
}

// maxNamesInMessage limits the names that DescribeList prints.
const maxNamesInMessage = 5

// DescribeList counts the items and names the first few, for example "7 versions: a, b, c, d, e, ...".
func DescribeList[T any](all []T, noun string, name func(T) string) string {
	names := make([]string, 0, maxNamesInMessage+1)
	for i, x := range all {
		if i == maxNamesInMessage {
			names = append(names, "...")
			break
		}
		names = append(names, name(x))
	}
	if len(all) != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s: %s", len(all), noun, strings.Join(names, ", "))
}

func VersionName(v *gallery.ImageVersion) string { return v.Ref.String() }

// DefinitionNoun says what a ref names.
func DefinitionNoun(r gallery.ImageRef) string {
	if r.Kind == gallery.ArtifactApplication {
		return "application definition"
	}
	return "image definition"
}

func Conflict(resource, field, message string) error {
	return &gallery.Error{Kind: gallery.ErrConflict, Resource: resource, Field: field, Message: message}
}
