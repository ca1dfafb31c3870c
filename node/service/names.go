package service

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"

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
	match, err := onlyMatch("principal", name, "loggia acl principal list", preferred)
	return v.Principal(match), err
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

// onlyMatch returns the single id that a name resolved to.
func onlyMatch[ID ~string](noun, name, listCommand string, ids []ID) (ID, error) {
	switch len(ids) {
	case 0:
		return "", errorf(gallery.ErrNotFound, "%s %.100q does not exist; see %s", noun, name, listCommand)
	case 1:
		return ids[0], nil
	}
	const shownIDs = 5
	return "", errorf(gallery.ErrConflict, "%d %ss have the name %q; use an id, such as one of %v",
		len(ids), noun, name, ids[:min(len(ids), shownIDs)])
}

// tenant returns the tenant whose principals the caller manages. That is the caller's own. For the operator it is the
// requested one, or else the default tenant.
func (s *core) tenant(ctx context.Context, asked string) (gallery.TenantID, error) {
	v := s.o.State()
	c, err := s.defaults(v)
	if err != nil {
		return "", err
	}
	p, _ := authn.From(ctx)
	own := p.Tenant
	if p.Operator() {
		own = c.Tenant
	}
	if asked == "" || asked == string(own) {
		return own, nil
	}
	return findTenant(v, asked, func(t gallery.TenantID) bool { return visible(ctx, t) })
}

// visible reports whether the caller can see a tenant. The operator sees all of them.
func visible(ctx context.Context, t gallery.TenantID) bool {
	p, ok := authn.From(ctx)
	return ok && (p.Operator() || p.Tenant == t)
}
