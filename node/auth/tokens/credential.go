package tokens

import (
	"fmt"
	"slices"

	"loggia/gallery"
	"loggia/internal/digest"
)

// The values of these functions are stored in the cluster state, and must not change. A key and a federated credential
// are identified by what they trust, since their names can be reused.

func secretCredential(s *gallery.Secret) gallery.LoginCredential {
	return gallery.LoginCredential("secret " + s.ID)
}

func keyCredential(k gallery.PublicKey) gallery.LoginCredential {
	return gallery.LoginCredential("key " + digest.Of(k.JWK).String())
}

func federatedCredential(f *gallery.FederatedCredential) gallery.LoginCredential {
	trusted := fmt.Appendf(nil, "%q %q %q", f.Issuer, f.Subject, f.Audience)
	return gallery.LoginCredential("federated " + digest.Of(trusted).String())
}

func issuerCredential(i *gallery.Issuer) gallery.LoginCredential {
	return gallery.LoginCredential("issuer " + i.ID)
}

// HasCredential reports whether a principal still has the credential of one of its logins. An expired secret counts.
func HasCredential(v View, p *gallery.Principal, c gallery.LoginCredential) bool {
	if p.External != nil {
		return slices.ContainsFunc(v.Issuers(), func(i *gallery.Issuer) bool { return issuerCredential(i) == c })
	}
	return slices.ContainsFunc(p.Secrets, func(s gallery.Secret) bool { return secretCredential(&s) == c }) ||
		slices.ContainsFunc(p.Keys, func(k gallery.PublicKey) bool { return keyCredential(k) == c }) ||
		slices.ContainsFunc(v.FederatedCredentials(p.ID), func(f *gallery.FederatedCredential) bool { return federatedCredential(f) == c })
}
