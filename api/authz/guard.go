// Package authz checks that the caller of a /v1 route has the permission that the route requires.
package authz

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// Access checks permissions. Its errors are of the kinds gallery.ErrForbidden and gallery.ErrUnauthenticated.
type Access interface {
	Check(ctx context.Context, action, scope string) error
	// ReachBelow returns the scopes at or below scope at which the caller may do an action.
	ReachBelow(ctx context.Context, action, scope string) rbac.Reach
}

// Guard authorizes requests.
type Guard struct {
	access Access
	names  Names
	refuse func(http.ResponseWriter, *http.Request, error)
}

// New returns a Guard. refuse writes the error response for a request that is denied.
func New(a Access, n Names, refuse func(http.ResponseWriter, *http.Request, error)) *Guard {
	return &Guard{access: a, names: n, refuse: refuse}
}

// Protect puts the permission check of a rule in front of a handler. It panics if the rule has no scope (S1).
func (g *Guard) Protect(of Rule, h http.Handler) http.Handler {
	rule := &of
	if rule.At == nil {
		panic(fmt.Sprintf("route %s has no scope to authorize", rule.Path))
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		names, r, err := g.scoped(rule, r)
		noteAttempt(rule, names, r)
		if p, _ := authn.From(r.Context()); p.Host != "" && !rule.Hosts {
			err = &gallery.Error{
				Kind:     gallery.ErrForbidden,
				Resource: r.URL.Path,
				Message:  "the credential of a host can only pull the images in its scope; log in with another credential",
			}
		}

		if err == nil {
			r, err = markShared(rule, r)
		}
		if err == nil {
			r, err = g.admit(rule, names, r)
			if rule.Optional && errors.Is(err, gallery.ErrForbidden) {
				audit.Committed(r.Context())
			}
		}
		if err == nil { // only after the permission check, since it reveals the gallery's group
			err = names.CheckGroup(r.PathValue("g"))
		}
		if err != nil {
			g.refuse(w, r, err)
			return
		}

		still := func() error { return g.allowed(rule, names, r) }
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), stillKey{}, still)))
	})
}

type stillKey struct{}

// Still repeats the permission check of the context's route. Long responses call it to notice revoked rights.
func Still(ctx context.Context) error {
	if still, ok := ctx.Value(stillKey{}).(func() error); ok {
		return still()
	}
	return nil
}

// scoped resolves the request's subscription and resource group once, for the permission check and the handler alike.
// Cluster-wide routes have no scope.
func (g *Guard) scoped(rule *Rule, r *http.Request) (Names, *http.Request, error) {
	if rule.At(g.names, r).Scope == "/" {
		return g.names, r, nil
	}
	query := r.URL.Query()
	if !strings.HasPrefix(rule.Path, "/v1/galleries") && rule.Path != "/v1/acl/assignments" {
		query.Del(v1.ResourceGroupParam) // other routes have the group in their path or body, or need none
	}
	names, scope, err := g.names.In(r.Context(), query.Get(v1.SubscriptionParam), query.Get(v1.ResourceGroupParam))
	return names, r.WithContext(resource.WithScope(r.Context(), scope)), err
}

// target returns the action that a request needs, and where.
func (rule *Rule) target(names Names, r *http.Request) Target {
	t := rule.At(names, r)
	t.Action = cmp.Or(t.Action, rule.Action)
	if strings.HasPrefix(r.PathValue("i"), "@") { // as gallery.ImageRef writes applications
		t.Action = strings.Replace(t.Action, images, applications, 1)
	}
	return t
}

func (g *Guard) allowed(rule *Rule, names Names, r *http.Request) error {
	t := rule.target(names, r)
	if t.Scope == "" {
		return nil // ByHandler
	}
	if resource.IsSharedRoute(r.Context()) {
		// A consumer needs no role, but its credentials must stay valid during a long download.
		if err := g.access.Check(r.Context(), t.Action, t.Scope); !errors.Is(err, gallery.ErrForbidden) {
			return err
		}
		return nil
	}
	return Check(r.Context(), g.access, t, r.URL.Path)
}

// Check checks a permission. A refusal refers to the resource as named, and not by its full id, which would reveal the
// resource group of a gallery that the caller may not read.
func Check(ctx context.Context, a Access, t Target, named string) error {
	err := a.Check(ctx, t.Action, t.Scope)
	if !errors.Is(err, gallery.ErrForbidden) {
		return err
	}
	if t.Or != "" && a.Check(ctx, t.Or, t.Scope) == nil {
		return nil
	}
	audit.Denied(ctx, t.Action, t.Scope)
	p, _ := authn.From(ctx)
	if p.Host != "" {
		return &gallery.Error{
			Kind:     gallery.ErrForbidden,
			Resource: named,
			Message:  "it is outside the scope of " + p.Name + "; correct the name, or run loggia host update --scope",
		}
	}
	return &gallery.Error{
		Kind:     gallery.ErrForbidden,
		Resource: named,
		Message: fmt.Sprintf(
			"the client %q with object id %q is not authorized to "+
				"perform %s at this scope; ask an owner to assign a role that allows it", p.Client(), p.ID, t.Action),
	}
}

// split reads gallery/image/version; what is missing is empty.
func split(key string) (g, i, v string) {
	g, rest, _ := strings.Cut(key, "/")
	i, v, _ = strings.Cut(rest, "/")
	return g, i, v
}

// noteAttempt tells the activity log what a request is about to do.
func noteAttempt(rule *Rule, names Names, r *http.Request) {
	t := rule.At(names, r)
	operation := cmp.Or(t.Action, rule.Action, "Loggia.Cluster/requests/action")
	if strings.HasPrefix(r.PathValue("i"), "@") {
		operation = strings.Replace(operation, images, applications, 1)
	}
	resourceType, read := strings.CutSuffix(operation, "/read")
	if read && strings.Contains(rule.Path, "/disks/{lun}/") {
		audit.Download(r.Context(), resourceType, t.Scope)
		return
	}
	write := r.Method != http.MethodGet && r.Method != http.MethodHead && !read && !rule.NoChange
	audit.Attempt(r.Context(), operation, t.Scope, write)
	audit.Subject(r.Context(), subjectOf(r, t.Scope))
}

// subjectOf lists the names in a request's path that a scope does not contain, such as "host berlin". It leaves out the ids
// of tokens and secrets, in whose place a user may have pasted the secret itself.
func subjectOf(r *http.Request, scope string) string {
	if region, store := r.PathValue("region"), r.PathValue("name"); region != "" && store != "" {
		return "store " + region + "/" + store
	}
	var names []string
	for _, kind := range []string{"host", "channel", "feed", "region", "principal", "group", "issuer"} {
		if name := r.PathValue(kind); name != "" && !strings.Contains(scope+"/", "/"+name+"/") {
			names = append(names, kind+" "+name)
		}
	}
	return strings.Join(names, ", ")
}

// markShared marks a request that names a shared gallery, or refuses it if the route is not open to consumers.
func markShared(rule *Rule, r *http.Request) (*http.Request, error) {
	name, shared := gallery.ParseSharedName(r.PathValue("g"))
	switch {
	case !shared:
		return r, nil
	case !rule.Shared:
		return r, &gallery.Error{
			Kind:     gallery.ErrForbidden,
			Resource: name.String(),
			Message:  "a shared gallery is read-only: you can list, show and pull its images and versions",
		}
	}
	return r.WithContext(resource.WithSharedRoute(r.Context())), nil
}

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
	ctx := r.Context()
	t := rule.target(names, r)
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
