package tokens

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"loggia/api/sts"
	"loggia/gallery"
)

// Limits of a client assertion.
const (
	assertionLife = 10 * time.Minute // its expiry may be at most this far in the future
	maxJTI        = 256
)

// assertedClient returns the client that an assertion names, without verifying it. client_id is optional (RFC 7521,
// section 4.2), but must match if it is present.
func assertedClient(assertion, client string) string {
	if len(assertion) > maxToken {
		return ""
	}
	jws, err := jose.ParseSignedCompact(assertion, outsideAlgorithms)
	if err != nil {
		return ""
	}
	c, err := read(jws.UnsafePayloadWithoutVerification())
	if err != nil || client != "" && c.Subject != client {
		return ""
	}
	return c.Subject
}

// assertion verifies a client assertion (private_key_jwt, RFC 7523) with the principal's keys. For an unknown principal
// it uses a decoy key, so that timing does not reveal which clients exist.
func (s *Service) assertion(_ View, p *gallery.Principal, g sts.Grant) error {
	id := ""
	if p != nil {
		id = string(p.AppID)
	}
	payload, err := open(g.Assertion, outsideAlgorithms, func(kid string, _ jose.SignatureAlgorithm) []any { return s.clientKeys(p, kid) })
	if err != nil {
		return err
	}
	c, err := read(payload)
	if err != nil {
		return err
	}

	now := s.o.Clock.Now()
	switch {
	case p == nil || c.Issuer != id || c.Subject != id:
		return refused("iss and sub must be the client's id")
	case !c.Audience.has(g.Audiences...):
		return refused("aud must be the token endpoint or the issuer")
	case c.ID == "" || len(c.ID) > maxJTI:
		return refused("jti is required and must have at most %d bytes", maxJTI)
	}

	if err := c.checkTimes(now); err != nil {
		return err
	}
	until := c.Expires.time().Add(Skew)
	if until.After(now.Add(assertionLife + 2*Skew)) {
		return refused("exp is more than %s in the future", assertionLife)
	}

	switch first, full := s.used.first(id+"\x00"+c.ID, until, now); {
	case full:
		return sts.ErrUnavailable
	case !first:
		return refused("it was used before")
	}
	return nil
}

// assertingKey identifies the principal's key that has signed a verified assertion.
func (s *Service) assertingKey(p *gallery.Principal, assertion string) gallery.LoginCredential {
	for _, k := range p.Keys {
		keys := s.clientKeys(&gallery.Principal{Keys: []gallery.PublicKey{k}}, "")
		if _, err := open(assertion, outsideAlgorithms, func(string, jose.SignatureAlgorithm) []any { return keys }); err == nil {
			return keyCredential(k)
		}
	}
	return ""
}

// clientKeys returns the principal's key with a key id, or all its keys if none has that id. Clients name certificates
// by thumbprint, which a JWK need not contain.
func (s *Service) clientKeys(p *gallery.Principal, kid string) []any {
	var all, named []any
	if p != nil {
		for _, row := range p.Keys {
			var k jose.JSONWebKey
			if json.Unmarshal(row.JWK, &k) != nil || !k.Valid() || !k.IsPublic() {
				continue
			}
			all = append(all, k.Key)
			if kid != "" && (row.ID == kid || k.KeyID == kid) {
				named = append(named, k.Key)
			}
		}
	}
	switch {
	case len(named) > 0:
		return named
	case len(all) > 0:
		return all
	}
	return s.decoy()
}

// newDecoy generates a public key and discards its private key.
func newDecoy() []any {
	k, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return nil
	}
	return []any{k.Public()}
}

// CheckKey validates a client's JWK. It must be a public key for one of the accepted algorithms.
func CheckKey(jwk []byte) error {
	var k jose.JSONWebKey
	bad := func(rule string) error {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "key", Message: rule}
	}
	if err := json.Unmarshal(jwk, &k); err != nil || !k.Valid() {
		return bad("must be a JWK")
	}
	if !k.IsPublic() {
		return bad("must contain only the public key")
	}
	if r, ok := k.Key.(*rsa.PublicKey); ok && (r.N.BitLen() < keyBits || r.N.BitLen() > 4*keyBits) {
		return bad("an RSA key must have 2048 to 8192 bits")
	}
	if _, symmetric := k.Key.([]byte); symmetric {
		return bad("must be an RSA, EC or Ed25519 key")
	}
	return nil
}

// maxReplay limits the assertions that a node remembers. At the limit, new ones are refused until some expire, so that
// filling the table cannot enable a replay.
const maxReplay = 64 << 10

// replay remembers single-use assertions until they expire. Each node has its own table.
type replay struct {
	mu    sync.Mutex
	seen  map[string]time.Time // the expiry of each
	sweep time.Time            // when to drop expired entries next
}

// first records key and reports whether it is new. full is true if the table has no room for it.
func (r *replay) first(key string, until, now time.Time) (ok, full bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.After(r.sweep) {
		for k, t := range r.seen {
			if now.After(t) {
				delete(r.seen, k)
			}
		}
		r.sweep = now.Add(time.Second)
	}
	if _, known := r.seen[key]; known {
		return false, false
	}
	if len(r.seen) >= maxReplay {
		return false, true
	}
	r.seen[key] = until
	return true, false
}
