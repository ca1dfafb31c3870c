package apply

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/roleactions"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

const rolesPath = "/providers/Microsoft.Authorization/roleDefinitions"

type armRole struct {
	Name       string `json:"name,omitempty"` // a UUID
	Properties struct {
		RoleName         string       `json:"roleName"`
		Type             string       `json:"type,omitempty"`
		Description      string       `json:"description"`
		Permissions      []Permission `json:"permissions"`
		AssignableScopes []string     `json:"assignableScopes"`
	} `json:"properties"`
}

// roleInfo is a built-in, stored or declared role.
type roleInfo struct {
	id, name string
	scopes   []string // ARM ids; as declared, if the file has the role
	storedAt string   // a scope at which the stored role can be read
}

func (s *session) addRole(r roleInfo) {
	insert(&s.roles, strings.ToLower(r.name), r)
	insert(&s.roles, r.id, r)
}

// readRoles adds the custom roles that can be assigned somewhere in the subscription. A plan needs the others too.
func (s *session) readRoles(ctx context.Context, f *File) error {
	for _, r := range rbac.BuiltIns() {
		s.addRole(roleInfo{id: r.ID, name: r.Name, scopes: []string{gallery.RootScope}})
	}
	roles, err := listAround[armRole](ctx, s, f, kindRole, rolesAPI.at(rolesPath))
	for _, r := range roles {
		p := r.Properties
		if p.Type == "BuiltInRole" || len(p.AssignableScopes) == 0 {
			continue
		}
		here := slices.IndexFunc(p.AssignableScopes, func(id string) bool {
			return rbac.Covers(id, s.id(scope{})) || rbac.Covers(s.id(scope{}), id)
		})
		s.addRole(roleInfo{r.Name, p.RoleName, p.AssignableScopes, p.AssignableScopes[max(here, 0)]})
		if here >= 0 || s.declared.find(address{kind: kindRole, name: p.RoleName}) != nil {
			insert(&f.Roles, p.RoleName, s.roleSettings(r))
		}
	}
	if len(roles) > 0 { // each list has all roles of the tenant
		for a := range s.unread {
			if a.kind == kindRole {
				delete(s.unread, a)
			}
		}
	}
	return err
}

func (s *session) roleSettings(r armRole) *Role {
	out := &Role{Description: r.Properties.Description, AssignableScopes: s.scopeLabels(r.Properties.AssignableScopes)}
	if all := r.Properties.Permissions; len(all) > 0 {
		out.Permission = all[0]
		out.MorePermissions = all[1:]
	}
	return out
}

// The prefixes of assignable scopes that are not galleries or ARM ids.
const (
	subscriptionPrefix = "subscription:"
	groupPrefix        = "resourceGroup:"
)

// scopeLabels converts the ARM ids of assignable scopes. It returns nil for just the subscription.
func (s *session) scopeLabels(ids []string) (labels []string) {
	if len(ids) == 1 && strings.EqualFold(ids[0], s.id(scope{})) {
		return nil
	}
	for _, id := range ids {
		subscription, _ := strings.CutPrefix(id, "/subscriptions/")
		switch in, known := s.scopeOf(id); {
		case gallery.ValidID(subscription):
			id = subscriptionPrefix + s.subscriptionNames().label(subscription)
		case known && in.group != "":
			id = groupPrefix + in.group
		case known && in.gallery != "":
			id = in.String()
		}
		labels = append(labels, id)
	}
	return sortedSet(labels)
}

// scopeID is the inverse of scopeLabels for one scope.
func (s *session) scopeID(label string) (string, error) {
	if name, ok := strings.CutPrefix(label, subscriptionPrefix); ok {
		id, err := s.subscriptionNames().id(name)
		return "/subscriptions/" + id, err
	}
	if name, ok := strings.CutPrefix(label, groupPrefix); ok {
		_, err := gallery.ParseGroupName(name)
		return s.id(scope{group: name}), err
	}
	if strings.HasPrefix(label, "/") {
		return label, rbac.ValidateScope(label)
	}
	name, definition, _ := strings.Cut(label, "/")
	malformed := strings.Contains(definition, "/") || strings.HasSuffix(label, "/") // prod/$UNSET is not the whole gallery
	if _, err := gallery.ParseGalleryName(name); err != nil || malformed {
		return "", fmt.Errorf("%.100q must be GALLERY[/IMAGE], resourceGroup:NAME, subscription:NAME or an ARM id", label)
	}
	id := s.id(scope{gallery: name, definition: definition})
	return id, rbac.ValidateScope(id)
}

func (r *Role) permissions() []Permission {
	return append([]Permission{r.Permission}, r.MorePermissions...)
}

func (r *Role) normalize(at address) error {
	if r.AssignableScopes != nil && len(r.AssignableScopes) == 0 {
		return invalidf("assignableScopes", "is empty; name a scope, or omit the key for the whole subscription")
	}
	if err := r.checkLengths(); err != nil {
		return err
	}
	for i := range r.MorePermissions {
		_ = normalizeByTags(&r.MorePermissions[i]) // only sorts
	}
	row := rbac.Role{
		ID:               placeholderID,
		Name:             at.name,
		Description:      r.Description,
		AssignableScopes: []string{"/subscriptions/" + placeholderID},
	}
	for _, p := range r.permissions() {
		row.Permissions = append(row.Permissions, rbac.Permission(p))
	}
	if err := row.ValidateCustom(); err != nil {
		return err
	}
	return r.checkExceptions()
}

func (r *Role) checkLengths() error {
	err := cmp.Or(checkLength("assignableScopes", len(r.AssignableScopes), gallery.MaxAssignableScopes),
		checkLength("morePermissions", len(r.MorePermissions), gallery.MaxPermissions-1))
	for _, p := range r.permissions() {
		err = cmp.Or(err, checkLength("actions", len(p.Actions), gallery.MaxActions),
			checkLength("notActions", len(p.NotActions), gallery.MaxActions),
			checkLength("dataActions", len(p.DataActions), gallery.MaxActions),
			checkLength("notDataActions", len(p.NotDataActions), gallery.MaxActions))
	}
	return err
}

// checkExceptions refuses an exception that excludes nothing.
func (r *Role) checkExceptions() error {
	check := func(key string, patterns []string) error {
		for _, pattern := range patterns {
			if err := roleactions.CheckException(pattern); err != nil {
				return invalidf(key, "%.200q %v", pattern, err)
			}
		}
		return nil
	}
	err := cmp.Or(check("notActions", r.NotActions), check("notDataActions", r.NotDataActions))
	for _, p := range r.MorePermissions {
		err = cmp.Or(err, check("morePermissions", slices.Concat(p.NotActions, p.NotDataActions)))
	}
	return err
}

func (r *Role) resolve(s *session, at *address) error {
	role := s.roles[strings.ToLower(at.name)]
	if role.storedAt == "" {
		role = roleInfo{id: uuid.NewString(), name: at.name}
	}
	role.scopes = nil
	if len(r.AssignableScopes) == 0 {
		role.scopes = []string{s.id(scope{})}
	}
	defer func() { s.addRole(role) }() // also after an error, which its assignments need not repeat
	for _, label := range r.AssignableScopes {
		id, err := s.scopeID(label)
		if err != nil {
			role.scopes = []string{gallery.RootScope}
			return invalidf("assignableScopes", "%s", rule(err))
		}
		role.scopes = append(role.scopes, id)
	}
	role.scopes = sortedSet(role.scopes)
	r.AssignableScopes = s.scopeLabels(role.scopes)
	return nil
}

// check only warns of a misspelled action, which grants nothing.
func (r *Role) check(_ context.Context, _ *session, c *Change) error {
	if old, exists := c.old.(*Role); exists {
		r.warnOfLostLimits(c, old)
	}
	for _, p := range r.permissions() {
		for _, action := range p.Actions {
			if err := roleactions.Check(action); err != nil {
				c.warnf("%.200q matches nothing: an action %v", action, err)
			}
		}
	}
	return nil
}

func (r *Role) warnOfLostLimits(c *Change, old *Role) {
	if c.changes("assignableScopes") && len(r.AssignableScopes) == 0 {
		c.warnUnprotected("assignableScopes", "the role can be assigned anywhere in the subscription")
	}
	for _, now := range r.permissions() {
		if !slices.ContainsFunc(old.permissions(), now.isWithin) {
			now.warnOfLostExceptions(c, old)
		}
	}
}

// isWithin reports whether a permission has no action that another lacks, and all of the other's exceptions.
func (p Permission) isWithin(other Permission) bool {
	added := slices.Concat(without(p.Actions, other.Actions), without(p.DataActions, other.DataActions))
	lost := slices.Concat(lostExceptions(other.NotActions, p.NotActions), lostExceptions(other.NotDataActions, p.NotDataActions))
	return len(added)+len(lost) == 0
}

// warnOfLostExceptions names the exceptions of the stored role that cover an action of a new or changed permission.
func (p Permission) warnOfLostExceptions(c *Change, old *Role) {
	warn := func(key string, lost, actions []string) {
		lost = slices.DeleteFunc(lost, func(exception string) bool {
			return !slices.ContainsFunc(actions, func(action string) bool { return overlap(action, exception) })
		})
		if len(lost) > 0 {
			c.warnUnprotected(key, "the role no longer excludes %s", strings.Join(lost, ", "))
		}
	}
	for _, was := range old.permissions() {
		warn("notActions", lostExceptions(was.NotActions, p.NotActions), p.Actions)
		warn("notDataActions", lostExceptions(was.NotDataActions, p.NotDataActions), p.DataActions)
	}
}

// lostExceptions returns the old exceptions that have had an effect, and that no new one covers.
func lostExceptions(was, now []string) []string {
	return slices.DeleteFunc(slices.Clone(was), func(old string) bool {
		return roleactions.CheckException(old) != nil || slices.ContainsFunc(now, func(kept string) bool { return rbac.Match(kept, old) })
	})
}

// overlap reports whether some text matches both patterns.
func overlap(a, b string) bool {
	if !strings.Contains(a, "*") || !strings.Contains(b, "*") {
		return rbac.Match(a, b) || rbac.Match(b, a)
	}
	// Between their literal ends, the wildcards of each can take all parts of the other.
	start := func(pattern string) string { return pattern[:strings.Index(pattern, "*")+1] }
	end := func(pattern string) string { return pattern[strings.LastIndex(pattern, "*"):] }
	return (rbac.Match(start(a), b) || rbac.Match(start(b), a)) && (rbac.Match(end(a), b) || rbac.Match(end(b), a))
}

// request addresses a custom role. The subscription in its path selects the tenant.
func (r roleInfo) request(s *session) client.ARMRequest {
	at := cmp.Or(r.storedAt, r.scopes[0])
	if at == gallery.RootScope {
		at = s.id(scope{})
	}
	return rolesAPI.at(at + rolesPath + "/" + r.id)
}

func (*Role) get(ctx context.Context, s *session, at address) (stored, error) {
	return armGet(ctx, s, s.roles[strings.ToLower(at.name)].request(s), func(r armRole) settings { return s.roleSettings(r) })
}

func (r *Role) put(ctx context.Context, s *session, c *Change, old stored) error {
	role := s.roles[strings.ToLower(c.name)]
	var body armRole
	p := &body.Properties
	p.RoleName = role.name
	p.Description = r.Description
	p.Permissions = r.permissions()
	p.AssignableScopes = role.scopes
	return s.armWrite(ctx, http.MethodPut, role.request(s), body, old)
}
