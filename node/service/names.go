package service

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"loggia/api/authn"
	"loggia/fsm/state"
	"loggia/gallery"
)

// findTenant resolves the id or name of a tenant for which eligible returns true.
func findTenant(v *state.View, name string, eligible func(gallery.TenantID) bool) (gallery.TenantID, error) {
	if t := v.Tenant(gallery.TenantID(strings.ToLower(name))); t != nil && eligible(t.ID) {
		return t.ID, nil
	}
	var ids []gallery.TenantID
	for _, t := range v.Tenants() {
		if strings.EqualFold(t.Name, name) && eligible(t.ID) {
			ids = append(ids, t.ID)
		}
	}
	return onlyMatch("tenant", name, "loggia acl tenant list", ids)
}

// minNodePrefix is the shortest prefix of a node id that is accepted.
const minNodePrefix = 8

// findNode resolves a node by its id, a prefix of the id, its advertised address or host name, or its region.
func findNode(v *state.View, name string) (gallery.NodeID, error) {
	folded := strings.ToLower(name)
	if folded == "" || gallery.ValidID(folded) {
		return gallery.NodeID(folded), nil // apply checks that it exists
	}
	var ids []gallery.NodeID
	for _, n := range v.Nodes("") {
		address := strings.ToLower(n.Address)
		host, _, _ := net.SplitHostPort(address)
		aliases := []string{address, host, string(n.Region)}
		if label, _, _ := strings.Cut(host, "."); net.ParseIP(host) == nil {
			aliases = append(aliases, label)
		}
		if slices.Contains(aliases, folded) || len(folded) >= minNodePrefix && strings.HasPrefix(string(n.ID), folded) {
			ids = append(ids, n.ID)
		}
	}
	return onlyMatch("node", name, "loggia members", ids)
}

// principal resolves an object id, client id, user name or name. It searches the caller's tenant and those in also;
// for the operator it then searches all others. A name that several principals have is an error, because users of an
// external issuer choose their own names and must not be mistaken for a group or service principal.
func (s *core) principal(ctx context.Context, v *state.View, name string, also ...gallery.TenantID) (*gallery.Principal, error) {
	own, err := s.tenant(ctx, "")
	if err != nil {
		return nil, err
	}

	id := strings.ToLower(name)
	if p := cmp.Or(v.Principal(gallery.PrincipalID(id)), v.PrincipalByApp(gallery.AppID(id))); p != nil && visible(ctx, p.Tenant) {
		return p, nil
	}

	var preferred, others []gallery.PrincipalID
	for _, t := range v.Tenants() {
		switch {
		case !visible(ctx, t.ID):
		case t.ID == own || slices.Contains(also, t.ID):
			preferred = append(preferred, principalsNamed(v, t.ID, name)...)
		default:
			others = append(others, principalsNamed(v, t.ID, name)...)
		}
	}
	if len(preferred) == 0 {
		preferred = others
	}

	if len(preferred) == 0 {
		if users := usersKnownAs(v, own, name, nil); len(users) > 0 {
			return nil, errorf(gallery.ErrNotFound, "no principal has the user name %.100q; if you mean a user who is "+
				"called that at an OIDC provider, use the id: %s", name, describeUsers(v, users))
		}
	}

	match, err := onlyMatch("principal", name, "loggia acl principal list", preferred)
	if err != nil {
		return nil, err
	}
	p := v.Principal(match)
	if rivals := usersKnownAs(v, p.Tenant, name, p); p.Kind == gallery.KindUser && len(rivals) > 0 {
		return nil, errorf(gallery.ErrConflict, "%d users are known as %.100q; use one of their ids: %s",
			len(rivals)+1, name, describeUsers(v, append([]*gallery.Principal{p}, rivals...)))
	}
	return p, nil
}

// usersKnownAs returns the external users, other than the name's owner, whom a person could mean by a name. The
// provider may have passed the name on to them. They control these names, so a name never selects them.
func usersKnownAs(v *state.View, tenant gallery.TenantID, name string, owner *gallery.Principal) []*gallery.Principal {
	return slices.DeleteFunc(v.Principals(tenant), func(p *gallery.Principal) bool {
		switch {
		case name == "" || p.Kind != gallery.KindUser || p.External == nil || owner != nil && p.ID == owner.ID:
			return true
		case strings.EqualFold(p.LoginName, name), p.UserName == "" && strings.EqualFold(p.Name, name):
			return false
		}
		// Until a login has recorded its name, only the display name shows that an account was created again.
		return owner == nil || p.UserName != "" || p.LoginName != "" || p.Name != owner.Name
	})
}

// describeUsers lists ids with the facts that tell their users apart.
func describeUsers(v *state.View, users []*gallery.Principal) string {
	var out []string
	for _, p := range users[:min(len(users), shownIDs)] {
		origin := "no issuer"
		if p.External != nil {
			origin = "issuer " + cmp.Or(withIssuerName(v, p).IssuerName, "removed")
		}
		out = append(out, fmt.Sprintf("%s (%s, created %s)", p.ID, origin, p.Created.Format(time.RFC3339)))
	}
	return strings.Join(out, ", ")
}

// principalsNamed matches user names and display names, except the display names that external users chose.
func principalsNamed(v *state.View, tenant gallery.TenantID, name string) []gallery.PrincipalID {
	var ids []gallery.PrincipalID
	for _, p := range v.Principals(tenant) {
		selfNamed := p.Kind == gallery.KindUser && p.External != nil
		if name != "" && (strings.EqualFold(p.UserName, name) || !selfNamed && strings.EqualFold(p.Name, name)) {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// shownIDs limits the candidates that an error lists.
const shownIDs = 5

// onlyMatch returns the single id that a name resolved to.
func onlyMatch[ID ~string](noun, name, listCommand string, ids []ID) (ID, error) {
	switch len(ids) {
	case 0:
		return "", errorf(gallery.ErrNotFound, "%s %.100q does not exist; see %s", noun, name, listCommand)
	case 1:
		return ids[0], nil
	}
	return "", errorf(gallery.ErrConflict, "%d %ss have the name %q; use an id, such as one of %v",
		len(ids), noun, name, ids[:min(len(ids), shownIDs)])
}

// tenant returns the tenant whose principals the caller manages. That is the caller's own. For the operator it is the
// requested one, or else the default tenant.
func (s *core) tenant(ctx context.Context, name string) (gallery.TenantID, error) {
	v := s.o.State.View()
	c, err := s.defaults(v)
	if err != nil {
		return "", err
	}
	p, _ := authn.From(ctx)
	own := p.Tenant
	if p.Operator() {
		own = c.Tenant
	}
	if name == "" || name == string(own) {
		return own, nil
	}
	return findTenant(v, name, func(t gallery.TenantID) bool { return visible(ctx, t) })
}

// visible reports whether the caller can see a tenant. The operator sees all of them.
func visible(ctx context.Context, t gallery.TenantID) bool {
	p, ok := authn.From(ctx)
	return ok && (p.Operator() || p.Tenant == t)
}
