package access

import (
	"context"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/digest"
)

var errUnknownHost = refused("the host was deleted or its credential was replaced; add the host again, or rotate its credential")

// WithHosts returns a verifier that also accepts the credentials of hosts. Only /v1 uses it, whose routes say whether
// they admit hosts.
func (a *Access) WithHosts() authn.Verifier { return hostVerifier{a} }

type hostVerifier struct{ access *Access }

func (h hostVerifier) Verify(ctx context.Context, token string) (authn.Principal, error) {
	return h.access.authenticate(ctx, token)
}

// host authenticates the credential of a host.
func host(v View, id gallery.HostID, hash digest.Digest) (authn.Principal, error) {
	row := v.HostByID(id)
	if row == nil || row.Credential.Hash != hash { // comparing hashes reveals nothing about the secret (S6)
		return authn.Principal{}, errUnknownHost
	}
	tenant, _ := subscriptionTenant(v, row.Ref.Subscription)
	return authn.Principal{
		ID:     gallery.PrincipalID(row.ID),
		Tenant: tenant,
		Kind:   "Host",
		Name:   "host " + row.Ref.Name,
		Token:  row.Credential.ID,
		Host:   row.ID,
	}, nil
}

// stillHost fails if the host was deleted or its credential was replaced.
func stillHost(v View, p authn.Principal) error {
	if row := v.HostByID(p.Host); row == nil || row.Credential.ID != p.Token {
		return errUnknownHost
	}
	return nil
}

// hostAssignments gives a host the role Compute Gallery Image Reader on its scope. Shared galleries have no roles: the
// service compares them with the scope.
func hostAssignments(v View, id gallery.HostID) (out []rbac.Assignment) {
	row := v.HostByID(id)
	if row == nil {
		return nil
	}
	reader, _ := rbac.BuiltInByID(rbac.GalleryImageReader)
	for _, entry := range row.Scope {
		g := v.Gallery(gallery.GalleryRef{Subscription: row.Ref.Subscription, Gallery: gallery.GalleryName(entry.Gallery)})
		if g == nil {
			continue
		}
		if scope := entry.Grant(g, v.Image); scope != "" {
			out = append(out, rbac.Assignment{ID: string(id), Role: reader.Name, Scope: scope, Permissions: reader.Permissions})
		}
	}
	return out
}
