package access

import (
	"loggia/api/authn"
	"loggia/gallery"
)

// URLCreator returns the principal whose rights a download URL uses.
func (a *Access) URLCreator(u *gallery.DownloadURL) (authn.Principal, error) {
	return a.creator(authn.Principal{ID: u.Principal, Name: u.CreatedBy, Groups: u.Groups, Token: u.Token}, "URL")
}

// MirrorCreator returns the principal whose rights a mirror uses.
func (a *Access) MirrorCreator(m *gallery.Mirror) (authn.Principal, error) {
	return a.creator(authn.Principal{ID: m.Principal, Name: m.CreatedBy, Groups: m.Groups, Token: m.Token}, "mirror")
}

// creator brings a stored principal up to date. Its groups are those that its login vouched for.
func (a *Access) creator(stored authn.Principal, what string) (p authn.Principal, err error) {
	v := a.o.State()
	if p.Name = stored.Name; stored.ID != "" {
		p, err = a.principal(v, stored.ID, stored.Groups)
	}
	if p.Token = stored.Token; err != nil || a.still(v, p) != nil {
		return authn.Principal{}, &gallery.Error{Kind: gallery.ErrForbidden,
			Message: "the principal or token that created this " + what + " is disabled or deleted; create a new " + what}
	}
	return p, nil
}
