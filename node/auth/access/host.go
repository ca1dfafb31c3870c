package access

import (
	"loggia/api/authn"
	"loggia/gallery"
	"loggia/internal/digest"
)

var errUnknownHost = refused("the host was deleted or its credential was replaced; add the host again, or rotate its credential")

// host authenticates the credential of a host.
func host(v View, id gallery.HostID, hash digest.Digest) (authn.Principal, error) {
	row := v.HostByID(id)
	if row == nil || row.Credential.Hash != hash { // comparing hashes reveals nothing about the secret (S6)
		return authn.Principal{}, errUnknownHost
	}
	tenant, _ := subscriptionTenant(v, row.Ref.Subscription)
	return authn.Principal{ID: gallery.PrincipalID(row.ID), Tenant: tenant, Name: "host " + row.Ref.Name,
		Token: row.Credential.ID, Host: row.ID}, nil
}

// stillHost fails if the host was deleted or its credential was replaced.
func stillHost(v View, p authn.Principal) error {
	if row := v.HostByID(p.Host); row == nil || row.Credential.ID != p.Token {
		return errUnknownHost
	}
	return nil
}
