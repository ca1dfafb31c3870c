package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

func principalSettings(p v1.Principal) *PrincipalSettings {
	out := &PrincipalSettings{Kind: p.Kind, Issuer: p.Issuer, Subject: p.Subject}
	if p.Disabled {
		out.Disabled = new(true)
	}
	if p.Kind == string(gallery.KindUser) && !choseOwnName(p) {
		out.DisplayName = p.Name
	}
	return out
}

func (s *session) membership(p v1.Principal) *Membership {
	out := &Membership{}
	for _, id := range p.Groups {
		out.Groups = append(out.Groups, s.principals.reference(id))
	}
	return out
}

func (s *session) readPrincipals(ctx context.Context, f *File, ids []string) error {
	for _, id := range ids {
		p := s.principals.byID[id]
		insert(&f.Principals, s.principals.label(id), &Principal{PrincipalSettings: *principalSettings(p), Membership: *s.membership(p)})
	}
	return forEach(ctx, ids, func(id string) error {
		if s.principals.byID[id].Kind != string(gallery.KindServicePrincipal) {
			return nil
		}
		credentials, err := s.Client.FederatedCredentials(ctx, id)
		for _, c := range credentials.Value {
			insert(&f.Principals[s.principals.label(id)].FederatedCredentials, c.Name, federatedSettings(c))
		}
		return ignoreNotFound(err) // the principal was deleted meanwhile
	})
}

func (p *PrincipalSettings) normalize(at address) error {
	omitName(&p.DisplayName, at.principal)
	switch isUser := p.Kind == string(gallery.KindUser); {
	case gallery.ValidID(strings.ToLower(at.principal)) && p.Issuer == "":
		return invalidf("name", "must not be an id")
	case (p.Issuer == "") != (p.Subject == ""):
		return invalidf("subject", "issuer and subject must be given together")
	case p.Issuer != "" && p.Kind == "":
		return invalidf("issuer", "needs the kind User or Group; a service principal has federatedCredentials")
	case p.DisplayName != "" && (!isUser || p.Issuer != ""):
		return invalidf("displayName", "allowed only for a user without an issuer")
	}
	row := gallery.Principal{
		ID:       placeholderID,
		Tenant:   placeholderID,
		Kind:     gallery.KindUser,
		Name:     cmp.Or(p.DisplayName, at.principal),
		UserName: at.principal,
	}
	if at.principal == "" {
		row.Name = ""
	}
	if p.Issuer != "" {
		row.External = &gallery.ExternalIdentity{Issuer: placeholderID, Subject: p.Subject}
	}
	return row.Validate()
}

func (*PrincipalSettings) resolve(s *session, at *address) error {
	d := &s.principals
	if id := d.id(at.principal); d.byID[id].ID != "" && d.label(id) != at.principal {
		return invalidf("", "is the same principal as %s; declare it once", d.label(id))
	}
	return d.checkUnique(at.principal)
}

func (p *PrincipalSettings) disabled() bool { return valueOf(p.Disabled) }

// adopt keeps a principal disabled that the file says nothing about: someone may have disabled it since.
func (p *PrincipalSettings) adopt(_ context.Context, _ *session, c *Change) error {
	if old, exists := c.old.(*PrincipalSettings); exists && old.disabled() && p.Disabled == nil {
		p.Disabled = old.Disabled
		c.warnf("it stays disabled; declare disabled: true, or disabled: false to enable it")
	} else if !p.disabled() {
		p.Disabled = nil
	}
	return nil
}

func (p *PrincipalSettings) check(ctx context.Context, s *session, c *Change) error {
	if c.changes("disabled") && p.disabled() && s.isCaller(c.principal) {
		return refusef(gallery.ErrNotAllowed, "disabled", "this could lock you out; have another principal apply it")
	}
	if c.changes("disabled") && !p.disabled() {
		c.warnDestructive("this enables it again, with its roles and credentials; to prevent that, declare disabled: true")
	}
	if c.Action != Create || p.Issuer == "" {
		return nil
	}
	issuers, err := s.Client.Issuers(ctx)
	for _, i := range issuers.Value {
		if strings.EqualFold(i.Name, p.Issuer) {
			return nil
		}
	}
	return cmp.Or(err, refusef(gallery.ErrNotFound, "issuer", "no OIDC provider %.80q; add it with loggia acl issuer add", p.Issuer))
}

// get looks a new principal up by its name, so that one that another run has created since the plan is not duplicated.
func (*PrincipalSettings) get(ctx context.Context, s *session, at address) (stored, error) {
	p, err := s.Client.Principal(ctx, cmp.Or(s.principals.id(at.principal), at.principal))
	switch {
	case errors.Is(err, gallery.ErrConflict), err == nil && p.Tenant != s.subscription.Tenant: // the operator finds those of other tenants
		return stored{}, nil
	case err != nil:
		return stored{}, ignoreNotFound(err)
	}
	return stored{settings: principalSettings(p)}, nil
}

func (p *PrincipalSettings) put(ctx context.Context, s *session, c *Change, _ stored) (err error) {
	name := cmp.Or(p.DisplayName, c.principal)
	if c.Action == Create {
		request := v1.PrincipalRequest{
			Kind:    cmp.Or(p.Kind, string(gallery.KindServicePrincipal)),
			Name:    name,
			Issuer:  p.Issuer,
			Subject: p.Subject,
		}
		if p.Kind == string(gallery.KindUser) {
			request.UserName = c.principal
		}
		// The cluster keeps user names and external identities unique by itself.
		onlyNew := client.Precondition{OnlyNew: request.UserName == "" && request.Issuer == ""}
		made, err := s.Client.CreatePrincipalIf(ctx, request, onlyNew)
		if err != nil {
			return err
		}
		s.principals.learn(made.ID, c.principal)
		if made.ClientID != "" {
			insert(&c.Outputs, "clientId", made.ClientID)
		}
	} else if c.changes("displayName") {
		_, err = s.Client.PatchPrincipal(ctx, s.principals.id(c.principal), v1.PrincipalPatch{Name: &name})
	}
	if err == nil && c.changes("disabled") {
		_, err = s.Client.PatchPrincipal(ctx, s.principals.id(c.principal), v1.PrincipalPatch{Disabled: new(p.disabled())})
	}
	return err
}

// principalKind returns the kind of a declared or stored principal.
func (s *session) principalKind(label string) gallery.PrincipalKind {
	if p, declared := s.declared.find(address{kind: kindPrincipal, principal: label}).(*PrincipalSettings); declared {
		return cmp.Or(gallery.PrincipalKind(p.Kind), gallery.KindServicePrincipal)
	}
	return gallery.PrincipalKind(s.principals.byID[s.principals.id(label)].Kind)
}

func (m *Membership) normalize(at address) error {
	if m.Keep && m.Groups != nil {
		return invalidf("keepMemberships", "excludes groups; remove one of them")
	}
	if len(m.Groups) > gallery.MaxGroups || containsName(m.Groups, at.principal) {
		return invalidf("groups", "must list at most %d groups, and not the principal itself", gallery.MaxGroups)
	}
	return nil
}

func (m *Membership) resolve(s *session, _ *address) (err error) {
	for i, name := range m.Groups {
		if m.Groups[i], err = s.principals.resolve(name); err != nil {
			return refusef(gallery.KindOf(err), "groups", "%s", rule(err))
		}
		if s.principals.listed && s.principalKind(m.Groups[i]) != gallery.KindGroup {
			return invalidf("groups", "%.100q is not a group of this tenant", name)
		}
	}
	m.Groups = sortedSet(m.Groups)
	return nil
}

// adopt keeps the groups if the file has no list. They belong to the whole tenant, and the file may be that of one gallery.
func (m *Membership) adopt(_ context.Context, s *session, c *Change) error {
	if m.Groups != nil || s.prune && !m.Keep {
		return nil
	}
	m.Groups = c.old.(*Membership).Groups
	if len(m.Groups) > 0 && !m.Keep {
		c.warnf("it stays in %s, which the file omits; --prune takes it out", strings.Join(m.Groups, ", "))
	}
	return nil
}

func (m *Membership) check(_ context.Context, s *session, c *Change) error {
	for _, group := range without(c.old.(*Membership).Groups, m.Groups) {
		c.warnDestructive("it leaves %s, and loses that group's roles in all subscriptions", group)
		if s.isCaller(c.principal) {
			return refusef(gallery.ErrNotAllowed, "groups", "leaving %s could lock you out; have another principal apply it, "+
				"or run loggia acl group remove", group)
		}
	}
	return nil
}

func (*Membership) get(ctx context.Context, s *session, at address) (stored, error) {
	p, err := s.Client.Principal(ctx, s.principals.id(at.principal))
	return stored{settings: s.membership(p)}, err
}

func (m *Membership) put(ctx context.Context, s *session, c *Change, old stored) error {
	id := s.principals.id(c.principal)
	was := old.settings.(*Membership).Groups
	for _, group := range m.Groups {
		if !containsName(was, group) {
			if _, err := s.Client.Join(ctx, id, s.principals.id(group)); err != nil {
				return err
			}
		}
	}
	for _, group := range was {
		if !containsName(m.Groups, group) {
			if err := s.Client.Leave(ctx, id, s.principals.id(group)); err != nil {
				return err
			}
		}
	}
	return nil
}

func federatedSettings(c v1.FederatedCredential) *FederatedCredential {
	return &FederatedCredential{Issuer: c.Issuer, Subject: c.Subject, Audience: c.Audience, CACert: c.CACert, JWKS: string(c.JWKS)}
}

func (f *FederatedCredential) normalize(at address) error {
	omit(&f.Audience, gallery.DefaultFederatedAudience)
	f.CACert = strings.TrimSpace(strings.ReplaceAll(f.CACert, "\r\n", "\n"))
	if f.CACert != "" {
		f.CACert += "\n"
	}
	if keys := any(nil); json.Unmarshal([]byte(f.JWKS), &keys) == nil {
		f.JWKS = jsonText(keys)
	}
	row := gallery.FederatedCredential{
		Principal: placeholderID,
		Name:      at.name,
		Issuer:    f.Issuer,
		Subject:   f.Subject,
		Audience:  cmp.Or(f.Audience, gallery.DefaultFederatedAudience),
		CACert:    []byte(f.CACert),
		Keys:      []byte(f.JWKS),
	}
	switch {
	case strings.Contains(f.Subject, "*"):
		return invalidf("subject", "%.80q must equal the token's claim, without wildcards", f.Subject)
	case f.CACert != "" && f.JWKS != "":
		return invalidf("caCert", "has no effect with jwks; give only one of them")
	case strings.Contains(f.CACert, "PRIVATE KEY"):
		return invalidf("caCert", "must hold no private key")
	}
	return row.Validate()
}

func (*FederatedCredential) resolve(s *session, at *address) error {
	if s.principalKind(at.principal) != gallery.KindServicePrincipal {
		return invalidf("", "only a service principal can have federated credentials")
	}
	return nil
}

func (f *FederatedCredential) check(_ context.Context, _ *session, c *Change) error {
	for _, key := range []string{"caCert", "jwks"} {
		if f.CACert+f.JWKS == "" && c.changes(key) {
			c.warnUnprotected(key, "the issuer's keys will be fetched from any server that the system's CAs trust")
		}
	}
	return nil
}

func (*FederatedCredential) remove(ctx context.Context, s *session, at address, _ stored) error {
	return s.Client.DeleteFederatedCredential(ctx, s.principals.id(at.principal), at.name)
}

func (*FederatedCredential) get(ctx context.Context, s *session, at address) (stored, error) {
	all, err := s.Client.FederatedCredentials(ctx, s.principals.id(at.principal))
	for _, c := range all.Value {
		if strings.EqualFold(c.Name, at.name) {
			return stored{settings: federatedSettings(c)}, nil
		}
	}
	return stored{}, err
}

func (f *FederatedCredential) put(ctx context.Context, s *session, c *Change, _ stored) error {
	_, err := s.Client.PutFederatedCredential(ctx, s.principals.id(c.principal), v1.FederatedCredential{
		Name:     c.name,
		Issuer:   f.Issuer,
		Subject:  f.Subject,
		Audience: f.Audience,
		CACert:   f.CACert,
		JWKS:     json.RawMessage(f.JWKS),
	})
	return err
}
