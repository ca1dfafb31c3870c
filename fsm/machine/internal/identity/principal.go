package identity

import (
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

func principalPut(e *apply.Entry, c *command.PrincipalPut) (*gallery.Principal, error) {
	row := c.Principal
	name := string(row.ID)
	old := e.View.Principal(row.ID)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	namesake := func(p *gallery.Principal) bool { return p.Kind == row.Kind && strings.EqualFold(p.Name, row.Name) }
	if c.OnlyNewName && slices.ContainsFunc(e.View.Principals(row.Tenant), namesake) {
		return nil, apply.Fail(gallery.ErrPrecondition, row.Name, "a principal of this name already exists")
	}
	if old != nil {
		if err := row.CheckUpdate(old); err != nil {
			return nil, apply.WithResource(err, name)
		}
		row.Secrets = old.Secrets
		row.Created = old.Created
	}
	if err := checkPrincipal(e.View, &row, old); err != nil {
		return nil, err
	}
	if old == nil {
		initPrincipal(e.Tx, &row)
	}
	putPrincipal(e.Tx, &row)
	return &row, nil
}

func initPrincipal(tx *state.Tx, row *gallery.Principal) {
	row.Created = tx.Now()
	row.Secrets = slices.Clone(row.Secrets)
	for i := range row.Secrets {
		row.Secrets[i].Created, row.Secrets[i].Expires = tx.Now(), row.Secrets[i].Expires.UTC()
	}
}

func putPrincipal(tx *state.Tx, row *gallery.Principal) {
	row.ETag, row.Updated = tx.Index(), tx.Now()
	state.Put(tx, row)
}

// checkPrincipal checks a principal's tenant, issuer and groups, and that no other principal has its unique names.
func checkPrincipal(view *state.View, row, old *gallery.Principal) error {
	name := string(row.ID)
	if view.Tenant(row.Tenant) == nil {
		return apply.Invalid(name, "tenant", "no tenant %s", row.Tenant)
	}

	taken := func(p *gallery.Principal) bool { return p != nil && p.ID != row.ID }
	if row.AppID != "" && taken(view.PrincipalByApp(row.AppID)) {
		return apply.Conflict(name, "appId", "already used by another principal")
	}
	if row.UserName != "" && taken(view.UserByName(row.Tenant, row.UserName)) {
		return apply.Conflict(name, "userName", "already used by another user")
	}

	if x := row.External; x != nil {
		is := view.Issuer(x.Issuer)
		if (old == nil || old.External == nil || *old.External != *x) && (is == nil || is.Tenant != row.Tenant) {
			return apply.Invalid(name, "external.issuer", "no issuer %s", x.Issuer)
		}
		if row.Kind == gallery.KindUser && taken(view.UserByExternal(*x)) ||
			row.Kind == gallery.KindGroup && taken(view.GroupByExternal(*x)) {
			return apply.Conflict(name, "external", "already used by another principal")
		}
	}

	for _, g := range row.Groups {
		if old != nil && slices.Contains(old.Groups, g) {
			continue
		}
		if err := checkMembership(view, row, g); err != nil {
			return err
		}
	}
	return nil
}

// checkMembership checks that a principal may be a member of a group.
func checkMembership(view *state.View, p *gallery.Principal, id gallery.PrincipalID) error {
	if g := view.Principal(id); g == nil || g.Kind != gallery.KindGroup || g.Tenant != p.Tenant {
		return apply.Invalid(string(p.ID), "groups", "no group %s in its tenant", id)
	}
	return nil
}

// changePrincipal writes a changed copy of a principal.
func changePrincipal(tx *state.Tx, id gallery.PrincipalID, change func(*gallery.Principal) error) (*gallery.Principal, error) {
	old := tx.Principal(id)
	if old == nil {
		return nil, apply.NotFound("principal", id)
	}
	row := *old
	if err := change(&row); err != nil {
		return nil, err
	}
	putPrincipal(tx, &row)
	return &row, nil
}

func principalDelete(e *apply.Entry, c *command.PrincipalDelete) (*apply.None, error) {
	row := e.View.Principal(c.ID)
	if row == nil {
		return nil, apply.NotFound("principal", c.ID)
	}
	if err := apply.CheckPrecondition(c.If, string(c.ID), row.ETag); err != nil {
		return nil, err
	}
	for _, a := range e.AssignmentsOf(c.ID) {
		state.Delete(e.Tx, a)
	}
	for _, t := range e.AccessTokens() {
		if t.Owner == c.ID {
			state.Delete(e.Tx, t)
		}
	}
	for _, credential := range e.FederatedCredentials(c.ID) {
		state.Delete(e.Tx, credential)
	}
	for _, m := range e.Members(c.ID) {
		member := *m
		member.Groups = without(m.Groups, c.ID)
		putPrincipal(e.Tx, &member)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func without[T comparable](list []T, x T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(y T) bool { return x == y })
}

func principalAddSecret(e *apply.Entry, c *command.PrincipalAddSecret) (*gallery.Principal, error) {
	return changePrincipal(e.Tx, c.ID, func(row *gallery.Principal) error {
		name := string(row.ID)
		if row.Kind != gallery.KindServicePrincipal {
			return apply.Fail(gallery.ErrNotAllowed, name, "only service principals have secrets")
		}
		if row.Secret(c.Secret.ID) != nil {
			return apply.Conflict(name, "secret.id", "it has a secret with this id")
		}
		row.Secrets = slices.Clone(row.Secrets)
		if len(row.Secrets) >= gallery.MaxSecrets {
			row.Secrets = slices.DeleteFunc(row.Secrets, func(s gallery.Secret) bool { return s.Expired(e.Now()) })
		}
		if len(row.Secrets) >= gallery.MaxSecrets {
			return apply.Fail(gallery.ErrQuota, name, "at most %d secrets", gallery.MaxSecrets)
		}
		s := c.Secret
		s.Created, s.Expires = e.Now(), s.Expires.UTC()
		row.Secrets = append(row.Secrets, s)
		return nil
	})
}

func principalRemoveSecret(e *apply.Entry, c *command.PrincipalRemoveSecret) (*gallery.Principal, error) {
	return changePrincipal(e.Tx, c.ID, func(row *gallery.Principal) error {
		if row.Secret(c.Secret) == nil {
			return apply.NotFound("secret", c.Secret)
		}
		row.Secrets = slices.DeleteFunc(slices.Clone(row.Secrets), func(s gallery.Secret) bool { return s.ID == c.Secret })
		return nil
	})
}

func principalSetDisabled(e *apply.Entry, c *command.PrincipalSetDisabled) (*gallery.Principal, error) {
	return changePrincipal(e.Tx, c.ID, func(row *gallery.Principal) error {
		row.Disabled = c.Disabled
		return nil
	})
}

func principalLoginName(e *apply.Entry, c *command.PrincipalLoginName) (*gallery.Principal, error) {
	return changePrincipal(e.Tx, c.ID, func(row *gallery.Principal) error {
		row.LoginName = c.Name
		if c.Groups != nil && (row.LoginGroups == nil || !c.Groups.Asserted.Before(row.LoginGroups.Asserted)) {
			row.LoginGroups = &gallery.LoginGroups{IDs: c.Groups.IDs, Asserted: c.Groups.Asserted.UTC()}
		}
		return row.Validate()
	})
}

func principalSetMember(e *apply.Entry, c *command.PrincipalSetMember) (*gallery.Principal, error) {
	return changePrincipal(e.Tx, c.ID, func(row *gallery.Principal) error {
		row.Groups = without(row.Groups, c.Group)
		if !c.Member {
			return nil
		}
		if len(row.Groups) >= gallery.MaxGroups {
			return apply.Fail(gallery.ErrQuota, string(row.ID), "at most %d direct memberships", gallery.MaxGroups)
		}
		row.Groups = append(row.Groups, c.Group)
		return checkMembership(e.View, row, c.Group)
	})
}

func aclBootstrap(e *apply.Entry, c *command.ACLBootstrap) (*gallery.Principal, error) {
	cluster := e.Cluster()
	if cluster == nil {
		return nil, apply.NotFound("cluster", "")
	}
	if !cluster.Bootstrapped.IsZero() {
		return nil, apply.Fail(gallery.ErrConflict, string(cluster.ID),
			"the first owner was already created on %s", cluster.Bootstrapped.Format("2006-01-02T15:04:05Z"))
	}

	row := c.Principal
	name := string(row.ID)
	switch {
	case row.Tenant != cluster.Tenant:
		return nil, apply.Invalid(name, "tenant", "the default tenant %s", cluster.Tenant)
	case c.Role != rbac.Owner:
		return nil, apply.Invalid(name, "role", "Owner, %s", rbac.Owner)
	case e.View.Principal(row.ID) != nil || e.Assignment(gallery.RootScope, c.Assignment) != nil:
		return nil, apply.Fail(gallery.ErrConflict, name, "the id is taken")
	}
	if err := checkPrincipal(e.View, &row, nil); err != nil {
		return nil, err
	}

	initPrincipal(e.Tx, &row)
	putPrincipal(e.Tx, &row)
	state.Put(e.Tx, &gallery.RoleAssignment{
		ID:            c.Assignment,
		Tenant:        row.Tenant,
		Scope:         gallery.RootScope,
		Principal:     row.ID,
		PrincipalKind: row.Kind,
		Role:          c.Role,
		Description:   "first owner",
		ETag:          e.Index(),
		Created:       e.Now(),
		CreatedBy:     e.Principal,
		Updated:       e.Now(),
		UpdatedBy:     e.Principal,
	})

	bootstrapped := *cluster
	bootstrapped.Bootstrapped = e.Now()
	state.Put(e.Tx, &bootstrapped)
	return &row, nil
}

func federatedPut(e *apply.Entry, c *command.FederatedPut) (*gallery.FederatedCredential, error) {
	row := c.Credential
	principal := e.View.Principal(row.Principal)
	if principal == nil {
		return nil, apply.NotFound("principal", row.Principal)
	}
	if principal.Kind != gallery.KindServicePrincipal {
		return nil, apply.Fail(gallery.ErrNotAllowed, principal.Name, "only service principals have federated credentials")
	}
	others := 0
	for _, other := range e.FederatedCredentials(row.Principal) {
		if strings.EqualFold(other.Name, row.Name) {
			continue
		}
		others++
		if other.Issuer == row.Issuer && other.Subject == row.Subject && other.Audience == row.Audience {
			return nil, apply.Fail(gallery.ErrConflict, principal.Name,
				"its federated credential %s has the same issuer, subject and audience", other.Name)
		}
	}
	if others >= gallery.MaxFederatedCredentials {
		return nil, apply.Fail(gallery.ErrQuota, principal.Name,
			"a service principal can have at most %d federated credentials", gallery.MaxFederatedCredentials)
	}
	row.Created = e.Now()
	row.CreatedBy = e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func federatedDelete(e *apply.Entry, c *command.FederatedDelete) (*apply.None, error) {
	for _, row := range e.FederatedCredentials(c.Principal) {
		if strings.EqualFold(row.Name, c.Name) {
			state.Delete(e.Tx, row)
			return nil, nil
		}
	}
	return nil, apply.NotFound("federated credential", c.Name)
}
