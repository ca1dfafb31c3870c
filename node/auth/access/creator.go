package access

import (
	"context"
	"slices"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/node/auth/tokens"
)

// Creator returns the creator of a URL, join token or mirror as a caller with its current groups. It fails with
// gallery.ErrForbidden if that principal, its token or the credential of its login has been withdrawn, but not if they
// have merely expired. noun names what was created.
func (a *Access) Creator(c *gallery.Creator, noun string) (authn.Principal, error) {
	ended := func(why string) (authn.Principal, error) {
		return authn.Principal{}, &gallery.Error{Kind: gallery.ErrForbidden, Message: why + "; create a new " + noun}
	}
	v := a.o.State()
	p := authn.Principal{Name: c.Name}
	row := v.Principal(c.Principal)
	var err error
	if c.Principal != "" {
		p, err = a.principal(v, c.Principal, assertedGroups(row, c))
	}
	p.Token = c.Token
	if err != nil || a.still(v, p) != nil {
		return ended("the principal or token that created this " + noun + " is disabled or deleted")
	}
	if c.Login != "" && !tokens.HasCredential(v, row, c.Login) {
		return ended("the creator of this " + noun + " had logged in with a secret, key, federated credential or issuer that was removed")
	}
	return p, nil
}

// assertedGroups returns the groups that a creator has from an OIDC provider: those of its latest login, if they are known.
func assertedGroups(row *gallery.Principal, c *gallery.Creator) []gallery.PrincipalID {
	if row != nil && row.LoginGroups != nil && c.Token == "" {
		return row.LoginGroups.IDs
	}
	return c.Groups
}

// URLCreator returns the principal whose rights a download URL uses.
func (a *Access) URLCreator(u *gallery.DownloadURL) (authn.Principal, error) {
	return a.Creator(u.Creator(), "URL")
}

// MirrorCreator returns the principal whose rights a mirror uses. A mirror outlives the rotation of a client secret.
func (a *Access) MirrorCreator(m *gallery.Mirror) (authn.Principal, error) {
	return a.Creator(&gallery.Creator{Name: m.CreatedBy, Principal: m.Principal, Groups: m.Groups, Token: m.Token}, "mirror")
}

// SASCreatorAllowed reports whether the creator of a snapshot's SAS URL could still grant it. A URL from before creators
// were recorded passes.
func (a *Access) SASCreatorAllowed(s *gallery.Snapshot, id gallery.AccessID) bool {
	i := slices.IndexFunc(s.Access, func(granted gallery.Access) bool { return granted.ID == id })
	if i < 0 || s.Access[i].Creator == nil {
		return i >= 0
	}
	creator, err := a.Creator(s.Access[i].Creator, "URL")
	if err != nil {
		return false
	}
	ctx := authn.With(context.Background(), creator)
	allowed := func(verb string) bool { return a.Check(ctx, s.Ref.Kind.Type()+verb, s.Scope()) == nil }
	return allowed("/beginGetAccess/action") && (!s.AwaitsUpload() || allowed("/write"))
}
