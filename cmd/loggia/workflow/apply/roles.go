package apply

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"loggia/api/client"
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

// actionPattern rejects an action that can match nothing. In notActions, such a typo would leave a right in place.
var actionPattern = regexp.MustCompile(`(?i)\*[^/]*$|.+/(read|write|delete|action)$`)

func (r *Role) permissions() []Permission {
	return append([]Permission{r.Permission}, r.MorePermissions...)
}

func (r *Role) normalize(at address) error {
	if r.AssignableScopes != nil && len(r.AssignableScopes) == 0 {
		return invalidf("assignableScopes", "is empty; name a scope, or omit the key for the whole subscription")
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
	return row.ValidateCustom()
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

// check only warns, because ARM accepts such actions and an export must apply.
func (r *Role) check(_ context.Context, _ *session, c *Change) error {
	if old, exists := c.old.(*Role); exists {
		r.warnOfLostLimits(c, old)
	}
	for _, p := range r.permissions() {
		for _, action := range slices.Concat(p.Actions, p.NotActions) {
			if !actionPattern.MatchString(action) {
				c.warnf("%.200q matches nothing: an action ends in /read, /write, /delete, /action or *", action)
			}
		}
	}
	return nil
}

func (r *Role) warnOfLostLimits(c *Change, old *Role) {
	if c.changes("assignableScopes") && len(r.AssignableScopes) == 0 {
		c.warnDestructive("the role can be assigned anywhere in the subscription")
	}
	was := old.permissions()
	now := r.permissions()
	for i := range min(len(was), len(now)) {
		lost := slices.Concat(without(was[i].NotActions, now[i].NotActions), without(was[i].NotDataActions, now[i].NotDataActions))
		if len(lost) > 0 {
			c.warnDestructive("the role no longer excludes %s", strings.Join(lost, ", "))
		}
	}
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
