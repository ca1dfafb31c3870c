package tokens

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"loggia/gallery"
)

// Size limits of a token.
const (
	maxToken  = 64 << 10 // bytes, before anything is parsed; fits 200 groups with long names
	maxClaims = 46 << 10 // bytes of its payload
)

// Skew is the tolerated difference between clocks.
const Skew = 2 * time.Minute

// The accepted algorithms. Loggia's own tokens use only RS256.
var (
	ownAlgorithms     = []jose.SignatureAlgorithm{jose.RS256}
	outsideAlgorithms = []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
	}
)

// errToken is wrapped by every error about an invalid token.
var errToken = errors.New("token refused")

func refused(why string, args ...any) error {
	return fmt.Errorf("%w: %s", errToken, fmt.Sprintf(why, args...))
}

// keysOf returns the candidate public keys for a key id, or none if the id is unknown. Keys come from the cluster state
// or from the issuer's key set, never from the token.
type keysOf func(id string, alg jose.SignatureAlgorithm) []any

// claims are the claims that all tokens have.
type claims struct {
	Issuer    string    `json:"iss"`
	Subject   string    `json:"sub"`
	Audience  audience  `json:"aud"`
	ID        string    `json:"jti"`
	Expires   *unixTime `json:"exp"`
	NotBefore *unixTime `json:"nbf"`
	Issued    *unixTime `json:"iat"`
}

// open checks a token's form and signature and returns its payload. A header that supplies its own key is refused
// rather than ignored, because the sender expects that key to be used. A certificate chain (x5c) is ignored, since
// issuers add it beside the key id.
func open(token string, algs []jose.SignatureAlgorithm, keys keysOf) ([]byte, error) {
	if len(token) > maxToken {
		return nil, refused("longer than %d bytes", maxToken)
	}
	if strings.Count(token, ".") != 2 {
		return nil, refused("a JWT must have three parts")
	}
	jws, err := jose.ParseSignedCompact(token, algs)
	if unexpected, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return nil, refused("not signed with a supported algorithm, but with %.16q", unexpected.Got)
	}
	if err != nil {
		return nil, refused("not signed with a supported algorithm")
	}
	if len(jws.Signatures) != 1 {
		return nil, refused("must have exactly one signature")
	}
	h := jws.Signatures[0].Protected
	if err := header(h); err != nil {
		return nil, err
	}
	payload, err := verified(jws, keys(h.KeyID, jose.SignatureAlgorithm(h.Algorithm)))
	if err != nil {
		return nil, err
	}
	if len(payload) > maxClaims {
		return nil, refused("claims of more than %d bytes", maxClaims)
	}
	return payload, nil
}

func verified(jws *jose.JSONWebSignature, keys []any) ([]byte, error) {
	if len(keys) == 0 {
		return nil, errUnknownKey
	}
	for _, k := range keys {
		if payload, err := jws.Verify(k); err == nil {
			return payload, nil
		}
	}
	return nil, refused("invalid signature")
}

// errUnknownKey is returned for a token with an unknown key id.
var errUnknownKey = refused("signed with an unknown key")

func header(h jose.Header) error {
	if h.JSONWebKey != nil {
		return refused("its header carries a key")
	}
	for _, name := range []jose.HeaderKey{"jku", "x5u", "jwk"} {
		if _, ok := h.ExtraHeaders[name]; ok {
			return refused("its header carries %s", name)
		}
	}
	if len(h.KeyID) > 256 {
		return refused("its kid is longer than 256 bytes")
	}
	return nil
}

func read(payload []byte) (claims, error) {
	var c claims
	if err := json.Unmarshal(payload, &c); err != nil {
		return c, refused("its claims are malformed")
	}
	return c, nil
}

// checkTimes checks a token's validity period. An expiry is required.
func (c *claims) checkTimes(now time.Time) error {
	switch {
	case c.Expires == nil:
		return refused("it has no exp claim")
	case !now.Before(c.Expires.time().Add(Skew)):
		return errExpired
	case c.NotBefore != nil && now.Add(Skew).Before(c.NotBefore.time()):
		return refused("it is not valid yet")
	case c.Issued != nil && now.Add(Skew).Before(c.Issued.time()):
		return refused("it was issued in the future")
	}
	return nil
}

// errExpired is a separate error, because it tells users to log in again.
var errExpired = refused("it has expired")

// unixTime is a NumericDate of RFC 7519: seconds since 1970. Fractions are truncated.
type unixTime int64

// maxUnix is the end of the year 9999.
const maxUnix = 253402300799

func (t *unixTime) UnmarshalJSON(b []byte) error {
	var f float64
	if err := json.Unmarshal(b, &f); err != nil {
		return err
	}
	if f < 0 || f > maxUnix {
		return errors.New("time out of range")
	}
	*t = unixTime(f)
	return nil
}

func (t unixTime) time() time.Time { return time.Unix(int64(t), 0) }

// audience is the aud claim, which is a string or a list of strings.
type audience []string

func (a *audience) UnmarshalJSON(b []byte) error {
	var one string
	if json.Unmarshal(b, &one) == nil {
		*a = audience{one}
		return nil
	}
	return json.Unmarshal(b, (*[]string)(a))
}

// is reports whether aud is the token's only audience.
func (a audience) is(aud string) bool { return len(a) == 1 && a[0] == aud }

func (a audience) has(aud ...string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(aud, s) })
}

// reason explains to the caller why its token was refused.
func reason(err error) string {
	return strings.TrimPrefix(err.Error(), errToken.Error()+": ")
}

func unauthenticated(why string) error {
	return &gallery.Error{Kind: gallery.ErrUnauthenticated, Op: "authenticate", Message: why}
}
