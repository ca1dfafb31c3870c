package dryrun

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/printable"
)

const (
	tokensType     = "Loggia.Identity/tokens"
	readPrincipals = "Loggia.Identity/principals/read"
)

var principalNouns = map[gallery.PrincipalKind]string{
	gallery.KindUser: "user", gallery.KindGroup: "group", gallery.KindServicePrincipal: "service principal",
}

// principalName is as in `user "ada"`. A principal of another tenant keeps its id (S2).
func (r *report) principalName(id gallery.PrincipalID) string {
	caller, _ := authn.From(r.ctx)
	p := cmp.Or(r.Before.Principal(id), r.After.Principal(id))
	if p == nil || !caller.Operator() && caller.Tenant != p.Tenant {
		return "principal " + string(id)
	}
	return fmt.Sprintf("%s %q", principalNouns[p.Kind], cmp.Or(p.UserName, p.Name))
}

func (r *report) principal(old, now *gallery.Principal) {
	name := r.principalName(cmp.Or(now, old).ID)
	switch {
	case old == nil:
		r.effect("%s will be created in %s, without roles.", capitalized(name), r.recipients(nil, []gallery.TenantID{now.Tenant})[0])
		namesake := func(p *gallery.Principal) bool { return strings.EqualFold(p.Name, now.Name) }
		if r.may(gallery.RootScope, readPrincipals) && slices.ContainsFunc(r.Before.Principals(now.Tenant), namesake) {
			r.warn("Another principal has the name %q, so commands will need an id for either", now.Name)
		}
		return
	case now == nil:
		r.effect("%s will be permanently deleted, with all its credentials.", capitalized(name))
		r.warnIfCaller(old.ID)
		return
	}
	s := settings{r, name}
	s.text("name", quoted(old.Name), quoted(now.Name))
	s.flag(old.Disabled, now.Disabled,
		"%s will be disabled: it has no rights until it is enabled again.", "%s will be enabled, and has its roles again.")
	if now.Disabled && !old.Disabled {
		r.warnIfCaller(now.ID)
	}
	for _, group := range missingFrom(old.Groups, now.Groups) {
		r.effect("%s will join %s, and get its roles.", capitalized(name), r.principalName(group))
	}
	for _, group := range missingFrom(now.Groups, old.Groups) {
		if r.After.Principal(group) == nil && !r.may(gallery.RootScope, readPrincipals) {
			r.hidden["membership"]++
			continue
		}
		r.effect("%s will leave %s, and lose its roles.", capitalized(name), r.principalName(group))
	}
	for _, secret := range missingFrom(old.Secrets, now.Secrets) {
		r.effect("%s will get a new secret. %s", capitalized(name), lifetime(secret.Expires))
	}
	for _, secret := range missingFrom(now.Secrets, old.Secrets) {
		r.effect("The secret %s of %s will be removed.", cmp.Or(quoted(secret.Name), "created on "+date(secret.Created)), name)
	}
}

func (r *report) warnIfCaller(id gallery.PrincipalID) {
	if caller, _ := authn.From(r.ctx); caller.ID == id {
		r.warn("You are logged in as this principal, and will lose your access")
	}
}

func (r *report) federatedCredential(old, now *gallery.FederatedCredential) {
	switch {
	case now != nil:
		r.effect("The subject %q of %s will be able to log in as %s.", now.Subject, now.Issuer, r.principalName(now.Principal))
		if old != nil {
			r.warn("This replaces the existing federated credential %q", old.Name)
		}
	case r.After.Principal(old.Principal) != nil: // otherwise it goes with its principal
		r.effect("The federated credential %q of %s will be removed.", old.Name, r.principalName(old.Principal))
	}
}

func (r *report) token(old, now *gallery.AccessToken) {
	readable := r.may(gallery.RootScope, tokensType+"/read")
	if now != nil {
		rights := choose(now.Owner == "", "all rights, as an operator token", "the rights of "+r.principalName(now.Owner))
		r.effect("Token %q will be created with %s. %s", now.Name, rights, lifetime(now.Expires))
		if others, _ := r.x.Tokens.Tokens(r.ctx); readable &&
			slices.ContainsFunc(others, func(t resource.Token) bool { return t.Name == now.Name }) {
			r.warn("Another token has the name %q, and the activity log will not tell them apart by name", now.Name)
		}
		return
	}
	if !r.namesDeleted("token", gallery.RootScope, tokensType+"/read", tokensType+"/delete") {
		return
	}
	r.effect("Token %q will be revoked, and stops working at once.", old.Name)
	if caller, _ := authn.From(r.ctx); caller.Token == old.ID {
		r.warn("You are logged in with this token")
	}
	if !readable {
		return
	}
	dependents, err := r.x.Tokens.TokenDependents(r.ctx, old.ID)
	if err != nil {
		r.warn("Loggia cannot tell what depends on token %q: %v", old.Name, err)
		return
	}
	for _, m := range dependents.Mirrors {
		r.warn("The mirror of %s/%s uses the token, and will stop importing", m.Gallery, m.Image)
	}
	for _, other := range []struct {
		n    int
		noun string
	}{
		{dependents.HiddenMirrors, "other mirror"}, {dependents.DownloadURLs, "download URL"},
		{dependents.SASURLs, "SAS URL"}, {dependents.JoinTokens, "join token"},
	} {
		if other.n > 0 {
			r.warn("%s that the token has created will stop working", printable.Count(other.n, other.noun))
		}
	}
}

func (r *report) assignment(old, now *gallery.RoleAssignment) {
	a := cmp.Or(now, old)
	role := string(a.Role)
	if builtIn, ok := rbac.BuiltInByID(role); ok {
		role = builtIn.Name
	} else if custom := r.Before.Role(a.Role); custom != nil {
		role = custom.Name
	}
	where := r.scopeName(a.Scope)
	if parts := strings.SplitN(a.Scope, "/", 4); len(parts) == 4 { // below /subscriptions/ID
		where += " in " + r.scopeName(strings.Join(parts[:3], "/"))
	}
	who := capitalized(r.principalName(a.Principal))
	if now == nil {
		if r.namesDeleted("role assignment", a.Scope, assignmentsType+"/read", assignmentsType+"/delete") {
			r.effect("%s will lose the role %s on %s.", who, role, where)
		}
		return
	}
	if submitted[*command.AssignmentPut](r) != nil {
		r.effect("%s will get the role %s on %s.", who, role, where)
		if r.isMissing(a.Scope) {
			r.warn("The %s does not exist; the role applies once it is created", r.scopeName(a.Scope))
		}
	}
}

// isMissing reports whether a gallery, or a resource in one, does not exist although the caller could read it.
func (r *report) isMissing(scope string) bool {
	noun, name := gallery.ScopeName(scope)
	segments := strings.Split(scope, "/")
	if !slices.Contains([]string{"gallery", "image", "application", "version", "channel"}, noun) || !r.may(scope, galleriesType+"/read") {
		return false
	}
	sub, parts := gallery.SubscriptionID(strings.ToLower(segments[2])), strings.Split(name, "/")
	g := r.Before.Gallery(gallery.GalleryRef{Subscription: sub, Gallery: gallery.GalleryName(parts[0])})
	if exists := g != nil && rbac.Covers(g.Scope(), scope); !exists || len(parts) == 1 {
		return !exists
	}
	image, err := gallery.ParseImageRef(sub, parts[0]+"/"+parts[1])
	switch {
	case err != nil || r.Before.Image(image) == nil:
		return true
	case noun == "channel":
		return r.Before.Channel(image, gallery.ChannelName(strings.ToLower(parts[2]))) == nil
	case noun == "version":
		version, err := gallery.ParseVersion(parts[2])
		return err != nil || r.Before.Version(gallery.VersionRef{ImageRef: image, Version: version}) == nil
	}
	return false
}
