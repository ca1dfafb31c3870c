package manage

import (
	"cmp"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

func showTenant(t gallery.Tenant) v1.Tenant {
	return v1.Tenant{ID: string(t.ID), Name: t.Name, Created: t.Created}
}

func showSubscription(s gallery.Subscription) v1.Subscription {
	return v1.Subscription{ID: string(s.ID), Tenant: string(s.Tenant), Name: s.Name, Created: s.Created}
}

// showIssuer omits the client secret.
func showIssuer(i gallery.Issuer) v1.Issuer {
	return v1.Issuer{ID: string(i.ID), Name: i.Name, URL: i.URL, ClientID: i.ClientID, CACert: string(i.CACert),
		UserClaim: i.UserClaim, NameClaim: i.NameClaim, GroupClaim: i.GroupClaim, GroupPrefix: i.GroupPrefix,
		AutoCreate: i.AutoCreate, Tenant: string(i.Tenant)}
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
	return v1.Assignment{ID: string(a.ID), Principal: string(a.Principal), Name: a.PrincipalName,
		Role: cmp.Or(a.RoleName, string(a.Role)), RoleID: string(a.Role), Scope: a.Scope, Created: a.Created}
}

func showPrincipal(p resource.Principal) v1.Principal {
	out := v1.Principal{ID: string(p.ID), Tenant: string(p.Tenant), Kind: string(p.Kind), Name: p.Name,
		ClientID: string(p.AppID), UserName: p.UserName, Disabled: p.Disabled, Created: p.Created, ETag: etag(p.ETag)}
	if p.External != nil {
		out.Issuer, out.Subject = cmp.Or(p.IssuerName, string(p.External.Issuer)), p.External.Subject
		out.LoginName, out.IssuerRemoved = p.LoginName, p.IssuerName == ""
	}
	for _, g := range p.Groups {
		out.Groups = append(out.Groups, string(g))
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
	return v1.Token{ID: string(t.ID), Name: t.Name, Principal: string(t.Owner), Created: t.Created, Expires: t.Expires}
}
