package login

import (
	"context"
	"errors"

	"golang.org/x/oauth2"
)

// Prompt tells the user which page to open, and which code to enter there, if any.
type Prompt struct {
	URL  string
	Code string
}

// Device logs in with a code that the user enters on any device (RFC 8628). It calls show once, and then waits until
// the user approves or denies the login, or the code expires.
func (s *Session) Device(ctx context.Context, show func(Prompt)) (string, error) {
	if s.conf.Endpoint.DeviceAuthURL == "" {
		return "", errors.New("the OIDC provider does not support device login; use --browser")
	}
	ctx = s.with(ctx)
	verifier := oauth2.GenerateVerifier()
	d, err := s.conf.DeviceAuth(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return "", briefError(err)
	}
	if !safe(s.issuer.URL, d.VerificationURI) || d.VerificationURI == "" {
		return "", errors.New("the OIDC provider's verification page is not an https URL")
	}
	show(Prompt{URL: d.VerificationURI, Code: clean(d.UserCode)})
	return idToken(s.conf.DeviceAccessToken(ctx, d, oauth2.VerifierOption(verifier)))
}
