package access

import (
	"loggia/api/authn"
	"loggia/gallery"
)

// URLCreator returns the principal whose rights a download URL uses.
func (a *Access) URLCreator(u *gallery.DownloadURL) (authn.Principal, error) {
	v := a.o.State()
	p := authn.Principal{Name: u.CreatedBy}
	var err error
	if u.Principal != "" {
		p, err = a.principal(v, u.Principal, u.Groups)
	}
	if p.Token = u.Token; err != nil || a.still(v, p) != nil {
		return authn.Principal{}, &gallery.Error{Kind: gallery.ErrForbidden,
			Message: "the principal or token that created this URL is disabled or deleted; create a new URL"}
	}
	return p, nil
}
