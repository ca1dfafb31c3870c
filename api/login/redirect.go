package login

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"slices"

	"golang.org/x/oauth2"
)

// Pending holds the secrets of an authorization code flow while the browser is at the provider.
type Pending struct{ RedirectURL, State, Nonce, Verifier string }

// Authorize starts an authorization code flow with PKCE (RFC 7636) and returns the URL to open in the browser.
func (s *Session) Authorize(redirectURL string) (string, Pending) {
	p := Pending{RedirectURL: redirectURL, State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	conf := s.conf
	conf.RedirectURL = redirectURL
	return conf.AuthCodeURL(p.State, oauth2.SetAuthURLParam("nonce", p.Nonce), oauth2.S256ChallengeOption(p.Verifier)), p
}

// Redeem exchanges the code for an ID token. The caller must have compared the redirect's state with p.State.
func (s *Session) Redeem(ctx context.Context, p Pending, code string) (string, error) {
	conf := s.conf
	conf.RedirectURL = p.RedirectURL
	token, err := idToken(conf.Exchange(s.with(ctx), code, oauth2.VerifierOption(p.Verifier)))
	if err == nil && subtle.ConstantTimeCompare([]byte(nonceOf(token)), []byte(p.Nonce)) != 1 {
		return "", errors.New("the ID token's nonce does not match this login")
	}
	return token, err
}

// SupportsScope reports whether the provider's discovery document lists a scope.
func (s *Session) SupportsScope(scope string) bool { return slices.Contains(s.supportedScopes, scope) }
