package azure

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"loggia/api/azure/armid"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// request is a request whose route is known.
type request struct {
	*http.Request
	match
	id       armid.ID
	w        http.ResponseWriter
	h        *handler
	version  schema.Version
	dryRun   bool
	onLeader bool // see Call.OnLeader

	memory reservation // held until the response is written

	bodyLocation gallery.RegionName // of the resource in a PUT
	writeRefusal error              // set if the caller may change only the sharing profile; see allowSharingAdmin
	warning      string             // about the source of a new version

	wholeList bool       // see Call.WholeList
	reach     rbac.Reach // set if the caller may read only a part of a list; see allowPartialList
}

// resource returns the canonical id at which permissions are checked. That is the path itself, the parent of a list or
// an action, or the scope of an extension.
func (r *request) resource() string {
	if r.scope != "" {
		return r.scope
	}
	return r.id.Resource().String()
}

func (r *request) sub() gallery.SubscriptionID {
	return gallery.SubscriptionID(strings.ToLower(r.vars["sub"]))
}

func (r *request) group() gallery.GroupRef {
	return gallery.GroupRef{Subscription: r.sub(), Group: gallery.GroupName(r.vars["group"])}
}

// base returns the origin that the client used.
func (r *request) base() string {
	if r.h.o.Router == nil { // a call through the Registry
		return ""
	}
	return r.h.o.Router.Base(r.Request)
}

// condition holds the If-Match and If-None-Match headers (RFC 9110, section 13.1).
type condition struct {
	given   bool
	matches []uint64 // the etags in If-Match
	any     bool     // If-Match: *
	absent  bool     // If-None-Match: *
}

// maxETags limits the entity tags in one header.
const maxETags = 16

func readCondition(h http.Header) (condition, error) {
	var c condition
	if v := strings.Join(h.Values("If-Match"), ","); v != "" {
		c.given = true
		if strings.TrimSpace(v) == "*" {
			c.any = true
			return c, nil
		}
		tags, err := parseETags(v)
		if err != nil {
			return c, err
		}
		c.matches = tags
	}
	switch v := strings.TrimSpace(strings.Join(h.Values("If-None-Match"), ",")); v {
	case "":
	case "*":
		c.given = true
		c.absent = true
	default:
		return c, fault.At(fault.InvalidParameter, "If-None-Match", "Only * is supported in If-None-Match.")
	}
	return c, nil
}

// parseETags reads a list of entity tags. It drops tags that this cluster cannot have issued, and weak ones, since
// If-Match requires a strong comparison.
func parseETags(v string) ([]uint64, error) {
	tags := []uint64{}
	for part := range strings.SplitSeq(v, ",") {
		part = strings.TrimSpace(part)
		if len(tags) == maxETags {
			return nil, fault.At(fault.InvalidParameter, "If-Match", "At most %d entity tags are allowed.", maxETags)
		}
		quoted, weak := strings.CutPrefix(part, "W/")
		text, isQuoted := unquote(quoted)
		if !isQuoted && strings.ContainsAny(part, `" `) || part == "" {
			return nil, fault.At(fault.InvalidParameter, "If-Match", "An entity tag must be a quoted string, such as \"12\".")
		}
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || weak {
			n = 0
		}
		tags = append(tags, n)
	}
	return tags, nil
}

func unquote(s string) (string, bool) {
	if len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"' && !strings.Contains(s[1:len(s)-1], `"`) {
		return s[1 : len(s)-1], true
	}
	return s, false
}

// check tests the condition against a resource's etag, which is 0 if the resource does not exist.
func (c condition) check(etag uint64) error {
	switch {
	case c.absent && etag != 0:
		return fault.New(fault.PreconditionFailed, "The resource already exists, and If-None-Match is *.")
	case c.any && etag == 0:
		return fault.New(fault.PreconditionFailed, "The resource does not exist, and If-Match is *.")
	case len(c.matches) > 0 && (etag == 0 || !slices.Contains(c.matches, etag)):
		return fault.New(fault.PreconditionFailed,
			"The resource was modified and its etag does not match If-Match. Read it again and retry.")
	}
	return nil
}

// conditional returns the options for a write that replaces a resource without merging. It tests the condition against
// etag, and makes the write fail if the resource changes before it is applied.
func (r *request) conditional(etag uint64) (resource.Write, error) {
	c, err := readCondition(r.Header)
	if err == nil {
		err = c.check(etag)
	}
	if err != nil || !c.given {
		return resource.Write{}, err
	}
	return resource.Write{If: resource.Condition{ETag: etag, Absent: etag == 0}}, nil
}

// explain gives a not-found error Azure's wording for this request.
func (r *request) explain(err error) error {
	var f *fault.Fault
	if errors.As(err, &f) {
		return err
	}
	if errors.Is(err, gallery.ErrNotFound) && fieldOf(err) == "" {
		return r.notFound()
	}
	return err
}

// notFound returns Azure's error for a missing resource.
func (r *request) notFound() *fault.Fault {
	kind := r.id.Type()
	name := strings.Join(r.id.Names(), "/")
	if group, ok := r.vars["group"]; ok {
		return fault.New(fault.ResourceNotFound, "The Resource '%s/%s' under resource group '%s' was not found.", kind, name, group)
	}
	return fault.New(fault.ResourceNotFound, "The Resource '%s/%s' was not found.", kind, name)
}

func apiVersion(q url.Values, otherwise schema.Version) (schema.Version, error) {
	return schema.ParseVersion(cmp.Or(q.Get("api-version"), string(otherwise)))
}
