package gallery

import "time"

// Creator identifies who has created something that keeps using their rights.
type Creator struct {
	Name      string          `cbor:"1,keyasint,omitempty"`
	Principal PrincipalID     `cbor:"2,keyasint,omitempty"` // empty for the operator
	Groups    []PrincipalID   `cbor:"3,keyasint,omitempty"` // those that the login vouched for
	Token     TokenID         `cbor:"4,keyasint,omitempty"` // the access token, unless the creator had logged in
	Login     LoginCredential `cbor:"5,keyasint,omitempty" since:"20"`
}

// LoginCredential identifies the client secret, key, federated credential or issuer with which a principal has logged in.
// It is no secret.
type LoginCredential string

// LoginGroups are the groups that an OIDC provider has asserted at a user's login.
type LoginGroups struct {
	IDs      []PrincipalID `cbor:"1,keyasint,omitempty"` // sorted
	Asserted time.Time     `cbor:"2,keyasint"`           // when the provider issued the ID token
}

// Creator returns whose rights the URL uses.
func (u *DownloadURL) Creator() *Creator {
	return &Creator{Name: u.CreatedBy, Principal: u.Principal, Groups: u.Groups, Token: u.Token, Login: u.Login}
}
