package manage

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// LoginService describes the caller and sets up logins.
type LoginService interface {
	Me(ctx context.Context) (v1.Identity, error)
	Bootstrap(ctx context.Context, r v1.BootstrapRequest) (v1.Bootstrap, error)
	// ReplaceKeys creates a new signing key and drops all others, which invalidates every issued JWT.
	ReplaceKeys(ctx context.Context) error
}

// PrincipalService manages the principals of the caller's tenant. The operator's tenant is the default one, or the
// one that the request names.
type PrincipalService interface {
	Principals(ctx context.Context, kind gallery.PrincipalKind) ([]resource.Principal, error)
	// A principal is named by its object id, its client id or its user name.
	Principal(ctx context.Context, name string) (resource.Principal, error)
	CreatePrincipal(ctx context.Context, p gallery.Principal, onlyNewName bool) (resource.Principal, error)
	PatchPrincipal(ctx context.Context, name string, newName *string, disabled *bool) (resource.Principal, error)
	DeletePrincipal(ctx context.Context, name string) error
	// AddSecret also returns the secret's text, which it generates if text is empty.
	AddSecret(ctx context.Context, name, label, text, ttl string) (gallery.Secret, string, error)
	RemoveSecret(ctx context.Context, name, secret string) error
	PutKey(ctx context.Context, name string, key gallery.PublicKey) (resource.Principal, error)
	RemoveKey(ctx context.Context, name, key string) error
	// Join adds a principal to a group, and Leave removes it.
	Join(ctx context.Context, name, group string) (resource.Principal, error)
	Leave(ctx context.Context, name, group string) error
}

// DirectoryService manages tenants and subscriptions.
type DirectoryService interface {
	Defaults(ctx context.Context) (gallery.TenantID, gallery.SubscriptionID, error)
	Tenants(ctx context.Context) ([]gallery.Tenant, error)
	CreateTenant(ctx context.Context, t gallery.Tenant) (gallery.Tenant, error)
	Subscriptions(ctx context.Context) ([]gallery.Subscription, error)
	CreateSubscription(ctx context.Context, s gallery.Subscription) (gallery.Subscription, error)
}

// IssuerService manages external OIDC providers.
type IssuerService interface {
	Issuers(ctx context.Context) ([]gallery.Issuer, error)
	// LoginIssuers serves callers who have no token yet.
	LoginIssuers(ctx context.Context, name string) ([]gallery.Issuer, error)
	// CreateIssuer adopts the principals of a removed issuer if i has its id.
	CreateIssuer(ctx context.Context, i gallery.Issuer) (gallery.Issuer, error)
	UpdateIssuer(ctx context.Context, name string, sameSubjects bool, change func(*gallery.Issuer)) (gallery.Issuer, error)
	DeleteIssuer(ctx context.Context, name string) error
}

type RoleService interface {
	Roles(ctx context.Context) ([]rbac.Role, error)
	// Assignments lists the role assignments of a principal, or all of them if the name is empty.
	Assignments(ctx context.Context, principal string) ([]resource.Assignment, error)
	Assign(ctx context.Context, a gallery.RoleAssignment) (resource.Assignment, error)
	Unassign(ctx context.Context, id string) error
	// UnassignRole removes the assignment that Assign creates for the same names.
	UnassignRole(ctx context.Context, a gallery.RoleAssignment) error
}

func (h *Handler) ListLoginIssuers(r *http.Request) (v1.List[v1.LoginIssuer], error) {
	all, err := h.s.Identity.LoginIssuers(r.Context(), r.URL.Query().Get("issuer"))
	return list(each(all, showLoginIssuer)), err
}

func (h *Handler) GetIdentity(r *http.Request) (v1.Identity, error) {
	return h.s.Identity.Me(r.Context())
}

func (h *Handler) BootstrapOwner(r *http.Request, in v1.BootstrapRequest) (v1.Bootstrap, error) {
	return h.s.Identity.Bootstrap(r.Context(), in)
}

func (h *Handler) ReplaceSigningKeys(r *http.Request) error {
	return h.s.Identity.ReplaceKeys(r.Context())
}

func (h *Handler) ListTenants(r *http.Request) (v1.List[v1.Tenant], error) {
	id, _, err := h.s.Directory.Defaults(r.Context())
	if err != nil {
		return v1.List[v1.Tenant]{}, err
	}
	all, err := h.s.Directory.Tenants(r.Context())
	return list(each(all, func(row gallery.Tenant) v1.Tenant {
		out := showTenant(row)
		out.Default = row.ID == id
		return out
	})), err
}

func (h *Handler) CreateTenant(r *http.Request, in v1.Tenant) (v1.Tenant, error) {
	row, err := h.s.Directory.CreateTenant(r.Context(), gallery.Tenant{ID: gallery.TenantID(in.ID), Name: in.Name})
	return showTenant(row), err
}

func (h *Handler) ListSubscriptions(r *http.Request) (v1.List[v1.Subscription], error) {
	_, id, err := h.s.Directory.Defaults(r.Context())
	if err != nil {
		return v1.List[v1.Subscription]{}, err
	}
	all, err := h.s.Directory.Subscriptions(r.Context())
	return list(each(all, func(row gallery.Subscription) v1.Subscription {
		out := showSubscription(row)
		out.Default = row.ID == id
		return out
	})), err
}

func (h *Handler) CreateSubscription(r *http.Request, in v1.Subscription) (v1.Subscription, error) {
	row, err := h.s.Directory.CreateSubscription(r.Context(), gallery.Subscription{
		ID:     gallery.SubscriptionID(in.ID),
		Tenant: gallery.TenantID(in.Tenant),
		Name:   in.Name,
	})
	return showSubscription(row), err
}

func (h *Handler) ListIssuers(r *http.Request) (v1.List[v1.Issuer], error) {
	all, err := h.s.Identity.Issuers(r.Context())
	return list(each(all, showIssuer)), err
}

func (h *Handler) CreateIssuer(r *http.Request, in v1.Issuer) (v1.Issuer, error) {
	row, err := h.s.Identity.CreateIssuer(r.Context(), gallery.Issuer{
		Tenant:       gallery.TenantID(in.Tenant),
		Name:         in.Name,
		ID:           gallery.IssuerID(in.Adopt),
		URL:          in.URL,
		ClientID:     in.ClientID,
		ClientSecret: in.ClientSecret,
		CACert:       []byte(in.CACert),
		UserClaim:    in.UserClaim,
		NameClaim:    in.NameClaim,
		GroupClaim:   in.GroupClaim,
		GroupPrefix:  in.GroupPrefix,
		AutoCreate:   in.AutoCreate,
	})
	return showIssuer(row), err
}

func (h *Handler) PatchIssuer(r *http.Request, in v1.IssuerPatch) (v1.Issuer, error) {
	row, err := h.s.Identity.UpdateIssuer(r.Context(), r.PathValue("issuer"), in.SameSubjects, func(i *gallery.Issuer) {
		assign(&i.Name, in.Name)
		assign(&i.URL, in.URL)
		assign(&i.ClientID, in.ClientID)
		assign(&i.ClientSecret, in.ClientSecret)
		assign(&i.UserClaim, in.UserClaim)
		assign(&i.NameClaim, in.NameClaim)
		assign(&i.GroupClaim, in.GroupClaim)
		assign(&i.GroupPrefix, in.GroupPrefix)
		assign(&i.AutoCreate, in.AutoCreate)
		if in.CACert != nil {
			i.CACert = []byte(*in.CACert)
		}
	})
	return showIssuer(row), err
}

func (h *Handler) DeleteIssuer(r *http.Request) error {
	return h.s.Identity.DeleteIssuer(r.Context(), r.PathValue("issuer"))
}

func (h *Handler) ListRoles(r *http.Request) (v1.List[v1.Role], error) {
	all, err := h.s.Roles.Roles(r.Context())
	return list(each(all, showRole)), err
}

func (h *Handler) ListAssignments(r *http.Request) (v1.List[v1.Assignment], error) {
	all, err := h.s.Roles.Assignments(r.Context(), r.URL.Query().Get("principal"))
	return list(each(all, ShowAssignment)), err
}

func (h *Handler) CreateAssignment(r *http.Request, in v1.AssignmentRequest) (v1.Assignment, error) {
	query := r.URL.Query()
	for _, name := range []string{v1.SubscriptionParam, v1.ResourceGroupParam} { // without a scope, these select it
		if in.Scope == "" && query.Has(name) && strings.TrimSpace(query.Get(name)) == "" {
			return v1.Assignment{}, &gallery.Error{
				Kind:    gallery.ErrInvalid,
				Field:   name,
				Message: "is empty; give it a value, or omit the parameter to assign the role on the whole subscription",
			}
		}
	}
	row, err := h.s.Roles.Assign(r.Context(), gallery.RoleAssignment{
		Principal: gallery.PrincipalID(in.Principal),
		Role:      gallery.RoleID(in.Role),
		Scope:     in.Scope,
	})
	return ShowAssignment(row), err
}

// DeleteAssignment serves DELETE /v1/acl/assignments/{id}.
func (h *Handler) DeleteAssignment(r *http.Request) error {
	return h.s.Roles.Unassign(r.Context(), r.PathValue("id"))
}

func (h *Handler) UnassignRole(r *http.Request) error {
	q := r.URL.Query()
	return h.s.Roles.UnassignRole(r.Context(), gallery.RoleAssignment{
		Principal: gallery.PrincipalID(q.Get("principal")),
		Role:      gallery.RoleID(q.Get("role")),
		Scope:     q.Get("scope"),
	})
}

func (h *Handler) ListPrincipals(r *http.Request) (v1.List[v1.Principal], error) {
	all, err := h.s.Identity.Principals(r.Context(), principalKind(r.URL.Query().Get("kind")))
	return list(each(all, showPrincipal)), err
}

func (h *Handler) CreatePrincipal(r *http.Request, in v1.PrincipalRequest) (v1.Principal, error) {
	p := gallery.Principal{Tenant: gallery.TenantID(in.Tenant), Kind: principalKind(in.Kind), Name: in.Name, UserName: in.UserName}
	if in.Issuer != "" || in.Subject != "" {
		p.External = &gallery.ExternalIdentity{Issuer: gallery.IssuerID(in.Issuer), Subject: in.Subject}
	}
	when, err := condition(r)
	if err != nil {
		return v1.Principal{}, err
	}
	row, err := h.s.Identity.CreatePrincipal(r.Context(), p, when.Absent)
	return showPrincipal(row), err
}

func (h *Handler) GetPrincipal(r *http.Request) (v1.Principal, error) {
	row, err := h.s.Identity.Principal(r.Context(), r.PathValue("principal"))
	return showPrincipal(row), err
}

func (h *Handler) PatchPrincipal(r *http.Request, in v1.PrincipalPatch) (v1.Principal, error) {
	row, err := h.s.Identity.PatchPrincipal(r.Context(), r.PathValue("principal"), in.Name, in.Disabled)
	return showPrincipal(row), err
}

func (h *Handler) DeletePrincipal(r *http.Request) error {
	return h.s.Identity.DeletePrincipal(r.Context(), r.PathValue("principal"))
}

// CreateSecret serves POST /v1/acl/principals/{principal}/secrets.
func (h *Handler) CreateSecret(r *http.Request, in v1.SecretRequest) (v1.Secret, error) {
	row, text, err := h.s.Identity.AddSecret(r.Context(), r.PathValue("principal"), in.Name, in.Secret, in.TTL)
	out := showSecret(row)
	out.Secret = text
	return out, err
}

// DeleteSecret serves DELETE /v1/acl/principals/{principal}/secrets/{secret}.
func (h *Handler) DeleteSecret(r *http.Request) error {
	return h.s.Identity.RemoveSecret(r.Context(), r.PathValue("principal"), r.PathValue("secret"))
}

// PutPublicKey serves PUT /v1/acl/principals/{principal}/keys/{key}.
func (h *Handler) PutPublicKey(r *http.Request, in v1.KeyRequest) (v1.Principal, error) {
	row, err := h.s.Identity.PutKey(r.Context(), r.PathValue("principal"), gallery.PublicKey{ID: r.PathValue("key"), JWK: in.JWK})
	return showPrincipal(row), err
}

// DeletePublicKey serves DELETE /v1/acl/principals/{principal}/keys/{key}.
func (h *Handler) DeletePublicKey(r *http.Request) error {
	return h.s.Identity.RemoveKey(r.Context(), r.PathValue("principal"), r.PathValue("key"))
}

// JoinGroup serves PUT /v1/acl/principals/{principal}/groups/{group}.
func (h *Handler) JoinGroup(r *http.Request) (v1.Principal, error) {
	row, err := h.s.Identity.Join(r.Context(), r.PathValue("principal"), r.PathValue("group"))
	return showPrincipal(row), err
}

// LeaveGroup serves DELETE /v1/acl/principals/{principal}/groups/{group}.
func (h *Handler) LeaveGroup(r *http.Request) error {
	return h.s.Identity.Leave(r.Context(), r.PathValue("principal"), r.PathValue("group"))
}

// FederationService is what the routes of federated credentials need. A principal is a name or an id.
type FederationService interface {
	FederatedCredentials(ctx context.Context, principal string) ([]gallery.FederatedCredential, error)
	PutFederatedCredential(ctx context.Context, principal string, c gallery.FederatedCredential,
		condition resource.Condition) (gallery.FederatedCredential, error)
	DeleteFederatedCredential(ctx context.Context, principal, name string) error
}

// ListFederatedCredentials serves GET .../{principal}/federated-credentials.
func (h *Handler) ListFederatedCredentials(r *http.Request) (v1.List[v1.FederatedCredential], error) {
	rows, err := h.s.Identity.FederatedCredentials(r.Context(), r.PathValue("principal"))
	return list(each(rows, toFederatedCredential)), err
}

// PutFederatedCredential serves PUT .../{principal}/federated-credentials/{name}.
func (h *Handler) PutFederatedCredential(r *http.Request, in v1.FederatedCredential) (v1.FederatedCredential, error) {
	row, err := h.s.Identity.PutFederatedCredential(r.Context(), r.PathValue("principal"), gallery.FederatedCredential{
		Name:     r.PathValue("name"),
		Issuer:   in.Issuer,
		Subject:  in.Subject,
		Audience: in.Audience,
		CACert:   []byte(in.CACert),
		Keys:     in.JWKS,
	}, onlyNew(r))
	return toFederatedCredential(row), err
}

// DeleteFederatedCredential serves DELETE .../{principal}/federated-credentials/{name}.
func (h *Handler) DeleteFederatedCredential(r *http.Request) error {
	return h.s.Identity.DeleteFederatedCredential(r.Context(), r.PathValue("principal"), r.PathValue("name"))
}

func toFederatedCredential(c gallery.FederatedCredential) v1.FederatedCredential {
	return v1.FederatedCredential{
		Name:      c.Name,
		Issuer:    c.Issuer,
		Subject:   c.Subject,
		Audience:  c.Audience,
		CACert:    string(c.CACert),
		JWKS:      c.Keys,
		Created:   c.Created,
		CreatedBy: c.CreatedBy,
	}
}

func showTenant(t gallery.Tenant) v1.Tenant {
	return v1.Tenant{ID: string(t.ID), Name: t.Name, Created: t.Created}
}

func showSubscription(s gallery.Subscription) v1.Subscription {
	return v1.Subscription{ID: string(s.ID), Tenant: string(s.Tenant), Name: s.Name, Created: s.Created}
}

// showIssuer omits the client secret.
func showIssuer(i gallery.Issuer) v1.Issuer {
	return v1.Issuer{
		ID:          string(i.ID),
		Name:        i.Name,
		URL:         i.URL,
		ClientID:    i.ClientID,
		CACert:      string(i.CACert),
		UserClaim:   i.UserClaim,
		NameClaim:   i.NameClaim,
		GroupClaim:  i.GroupClaim,
		GroupPrefix: i.GroupPrefix,
		AutoCreate:  i.AutoCreate,
		Tenant:      string(i.Tenant),
	}
}

func showLoginIssuer(i gallery.Issuer) v1.LoginIssuer {
	return v1.LoginIssuer{Name: i.Name, URL: i.URL, ClientID: i.ClientID, CACert: string(i.CACert), ClientSecret: i.ClientSecret}
}

func showRole(r rbac.Role) v1.Role {
	_, builtIn := rbac.BuiltInByID(r.ID)
	return v1.Role{ID: r.ID, Name: r.Name, Description: r.Description, BuiltIn: builtIn}
}

// ShowAssignment returns the /v1 form of a role assignment.
func ShowAssignment(a resource.Assignment) v1.Assignment {
	return v1.Assignment{
		ID:        string(a.ID),
		Principal: string(a.Principal),
		Name:      a.PrincipalName,
		Role:      cmp.Or(a.RoleName, string(a.Role)),
		RoleID:    string(a.Role),
		Scope:     a.Scope,
		Created:   a.Created,
	}
}

func showPrincipal(p resource.Principal) v1.Principal {
	out := v1.Principal{
		ID:       string(p.ID),
		Tenant:   string(p.Tenant),
		Kind:     string(p.Kind),
		Name:     p.Name,
		ClientID: string(p.AppID),
		UserName: p.UserName,
		Disabled: p.Disabled,
		Created:  p.Created,
		ETag:     etag(p.ETag),
	}
	if p.External != nil {
		out.Issuer = cmp.Or(p.IssuerName, string(p.External.Issuer))
		out.Subject = p.External.Subject
		out.LoginName = p.LoginName
		out.IssuerRemoved = p.IssuerName == ""
	}
	for _, g := range p.Groups {
		out.Groups = append(out.Groups, string(g))
	}
	for _, m := range p.Members {
		out.Members = append(out.Members, v1.GroupMember{ID: string(m.ID), Kind: string(m.Kind), Name: m.Name, Disabled: m.Disabled})
	}
	for _, s := range p.Secrets {
		out.Secrets = append(out.Secrets, showSecret(s))
	}
	for _, k := range p.Keys {
		out.Keys = append(out.Keys, k.ID)
	}
	return out
}

func showSecret(s gallery.Secret) v1.Secret {
	return v1.Secret{ID: s.ID, Name: s.Name, Hint: s.Hint, Created: s.Created, Expires: s.Expires}
}

func showToken(t gallery.AccessToken) v1.Token {
	return v1.Token{
		ID:        string(t.ID),
		Name:      t.Name,
		Principal: string(t.Owner),
		Created:   t.Created,
		Expires:   t.Expires,
		Node:      string(t.Node),
		Region:    string(t.Region),
	}
}
