package tokens

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"loggia/api/sts"
	"loggia/gallery"
	"loggia/internal/digest"
)

// federatedClaims returns the unverified claims of a client assertion that an external issuer made. A client's own
// assertion has the client id as its issuer.
func federatedClaims(g sts.Grant) (claims, bool) {
	if g.Assertion == "" || len(g.Assertion) > maxToken {
		return claims{}, false
	}
	jws, err := jose.ParseSignedCompact(g.Assertion, outsideAlgorithms)
	if err != nil {
		return claims{}, false
	}
	c, err := read(jws.UnsafePayloadWithoutVerification())
	return c, err == nil && (strings.HasPrefix(c.Issuer, "https://") || strings.HasPrefix(c.Issuer, "http://"))
}

// federated serves client_credentials with an external token. Clients present such a token repeatedly, so it is not
// single-use. Refusals quote only the token, and do not reveal whether the client exists (S2).
func (s *Service) federated(ctx context.Context, g sts.Grant, c claims) (Minted, error) {
	if g.Client == "" {
		return Minted{}, sts.Invalid("client_id", "is required with a federated token")
	}
	if err := c.checkTimes(s.o.Clock.Now()); err != nil {
		return Minted{}, clientError(700024, "The federated token was refused: %s. Request a new one.", reason(err))
	}

	v := s.o.State()
	p, credential := matchingCredential(v, g, c)
	if credential == nil {
		s.catchUp(ctx)
		v = s.o.State()
		p, credential = matchingCredential(v, g, c)
	}
	mismatch := clientError(700213, "The token's signature is invalid, or no federated credential of an enabled client "+
		"matches subject %q, issuer %q and audience %q.", c.Subject, c.Issuer, strings.Join(c.Audience, " "))
	if credential == nil {
		return Minted{}, mismatch
	}

	var fetchErr error
	_, err := open(g.Assertion, outsideAlgorithms, func(kid string, _ jose.SignatureAlgorithm) (keys []any) {
		keys, fetchErr = s.federatedKeys(ctx, credential, kid)
		return keys
	})
	log := s.o.Logger.With("principal", p.ID, "credential", credential.Name)
	switch {
	case errors.Is(fetchErr, errFetchTooSoon):
		log.Info("a federated token was refused", "error", fetchErr)
		return Minted{}, errors.Join(mismatch, fetchErr)
	case fetchErr != nil:
		log.Warn("failed to fetch the OIDC provider's keys", "error", fetchErr)
		unavailable := *sts.ErrUnavailable
		unavailable.Description = "The node cannot fetch the keys of the token's issuer; its log has the reason."
		return Minted{}, &unavailable
	case err != nil:
		log.Info("a federated token was refused", "error", err)
		return Minted{}, mismatch
	}

	log.Info("a service principal logged in with a federated token", "subject", c.Subject)
	return s.mint(v, p, claimedGroups{}, proof{byAssertion, federatedCredential(credential)})
}

func clientError(number int, format string, args ...any) error {
	return &sts.Error{Code: sts.ErrClient.Code, Number: number, Status: http.StatusUnauthorized, Description: fmt.Sprintf(format, args...)}
}

func matchingCredential(v View, g sts.Grant, c claims) (*gallery.Principal, *gallery.FederatedCredential) {
	p := v.PrincipalByApp(gallery.AppID(g.Client))
	if p == nil || p.Disabled || g.Tenant != "" && g.Tenant != string(p.Tenant) {
		return nil, nil
	}
	for _, f := range v.FederatedCredentials(p.ID) {
		if f.Issuer == c.Issuer && f.Subject == c.Subject && c.Audience.has(f.Audience) {
			return p, f
		}
	}
	return nil, nil
}

func (s *Service) federatedKeys(ctx context.Context, f *gallery.FederatedCredential, kid string) ([]any, error) {
	if len(f.Keys) == 0 {
		// Credentials with the same issuer and CA share one cache entry.
		id := digest.Of(fmt.Appendf(nil, "%q %q", f.Issuer, f.CACert)).String()
		return s.keyCache.keysFor(ctx, &gallery.Issuer{ID: gallery.IssuerID(id), Name: f.Issuer, URL: f.Issuer, CACert: f.CACert}, kid)
	}
	set, err := parseKeySet(f.Keys)
	var keys []any
	for _, k := range set {
		if kid == "" || k.KeyID == "" || k.KeyID == kid {
			keys = append(keys, k.Key)
		}
	}
	return keys, err
}

// parseKeySet reads a JWK set that an operator supplied. Unlike a fetched one, it must hold only usable public keys.
func parseKeySet(text []byte) ([]jose.JSONWebKey, error) {
	var set jose.JSONWebKeySet
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("must be a valid JWK set: %.200s", err)
	}
	if len(set.Keys) == 0 || len(set.Keys) > maxIssuerKeys {
		return nil, fmt.Errorf(`must be a JWK set, {"keys": [...]}, with 1 to %d keys`, maxIssuerKeys)
	}
	if slices.ContainsFunc(set.Keys, func(k jose.JSONWebKey) bool { return !k.Valid() || !k.IsPublic() }) {
		return nil, errors.New("must hold only public RSA, EC or Ed25519 keys")
	}
	return set.Keys, nil
}

// CheckFederated refuses a federated credential that cannot work, or whose issuer cannot be contacted safely.
func CheckFederated(f *gallery.FederatedCredential) error {
	invalid := func(field, rule string) error {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: rule}
	}
	if err := f.Validate(); err != nil {
		return err
	}
	if e, ok := errors.AsType[*gallery.Error](CheckIssuer(&gallery.Issuer{URL: f.Issuer, CACert: f.CACert})); ok {
		return invalid(strings.Replace(e.Field, "url", "issuer", 1), e.Message)
	}
	for _, claim := range [][2]string{{"subject", f.Subject}, {"audience", f.Audience}} {
		if text := claim[1]; strings.Contains(text, "*") || strings.TrimSpace(text) != text {
			return invalid(claim[0], fmt.Sprintf("%.80q must equal the token's claim, without wildcards or surrounding spaces", text))
		}
	}
	if len(f.Keys) == 0 {
		return nil
	}
	if len(f.CACert) > 0 {
		return invalid("caCert", "has no effect with jwks, since the issuer is not contacted; give only one of them")
	}
	if _, err := parseKeySet(f.Keys); err != nil {
		return invalid("jwks", err.Error())
	}
	return nil
}
