package tokens

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/google/uuid"

	"loggia/gallery"
)

// TokenLife is the lifetime of an access token.
const TokenLife = time.Hour

// MaxGroups limits the groups from an external provider that a token carries.
const MaxGroups = 200

// IssuerOf returns the iss claim of a cluster's tokens. It is only a name and cannot be fetched.
func IssuerOf(c gallery.ClusterID) string { return "https://sts.loggia/" + string(c) + "/" }

// AudienceOf returns the aud claim of a cluster's tokens.
func AudienceOf(c gallery.ClusterID) string { return "https://gallery.loggia/" + string(c) }

// The values of Azure's appidacr claim, which says how a client authenticated.
const (
	bySecret    = "1"
	byAssertion = "2"
)

// body is the payload of Loggia's tokens. The fields are ordered for human readers.
type body struct {
	Audience       string                  `json:"aud"`
	Issuer         string                  `json:"iss"`
	Issued         int64                   `json:"iat"`
	NotBefore      int64                   `json:"nbf"`
	Expires        int64                   `json:"exp"`
	AppID          string                  `json:"appid,omitempty"`
	AppACR         string                  `json:"appidacr,omitempty"`
	IDType         string                  `json:"idtyp"` // app or user
	Object         string                  `json:"oid"`
	Subject        string                  `json:"sub"`
	Tenant         string                  `json:"tid"`
	Name           string                  `json:"name,omitempty"`
	UPN            string                  `json:"upn,omitempty"`
	Groups         []string                `json:"groups,omitempty"`
	UnmatchedGroup string                  `json:"unmatched_group,omitempty"`
	Credential     gallery.LoginCredential `json:"login_credential,omitempty"`
	Unique         string                  `json:"uti"`
	Version        string                  `json:"ver"`
}

// Minted is an access token.
type Minted struct {
	Token     string
	Issued    time.Time
	Expires   time.Time
	Principal gallery.PrincipalID
}

// proof says how a principal has authenticated.
type proof struct {
	method     string // bySecret or byAssertion; empty for a user
	credential gallery.LoginCredential
}

func (s *Service) mint(v View, p *gallery.Principal, groups claimedGroups, how proof) (Minted, error) {
	c := v.Cluster()
	now := s.o.Clock.Now()
	row := current(v.SigningKeys(), now)
	if c == nil || row == nil {
		return Minted{}, errNoKey
	}
	private, err := s.keys.signing(row)
	if err != nil {
		return Minted{}, err
	}

	b := body{
		Audience:       AudienceOf(c.ID),
		Issuer:         IssuerOf(c.ID),
		Issued:         now.Unix(),
		NotBefore:      now.Unix(),
		Expires:        now.Add(TokenLife).Unix(),
		AppID:          string(p.AppID),
		AppACR:         how.method,
		Credential:     how.credential,
		IDType:         "app",
		Object:         string(p.ID),
		Subject:        string(p.ID),
		Tenant:         string(p.Tenant),
		Name:           p.Name,
		UPN:            p.UserName,
		UnmatchedGroup: groups.unmatchedPath,
		Unique:         uuid.NewString(),
		Version:        "1.0",
	}
	if p.Kind == gallery.KindUser {
		b.IDType = "user"
	}
	for _, g := range groups.ids {
		b.Groups = append(b.Groups, string(g))
	}

	text, err := sign(b, private, row.ID)
	if err != nil {
		return Minted{}, err
	}
	return Minted{Token: text, Issued: now, Expires: now.Add(TokenLife), Principal: p.ID}, nil
}

// errNoKey is temporary, because the leader creates a missing key at once.
var errNoKey = &gallery.Error{
	Kind:    gallery.ErrUnavailable,
	Op:      "issue token",
	Message: "the cluster has no signing key yet; try again shortly",
}

func sign(b any, key any, kid string) (string, error) {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: key, KeyID: kid}},
		(&jose.SignerOptions{}).WithType("JWT"))
	if err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	payload, err := json.Marshal(b)
	if err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	jws, err := signer.Sign(payload)
	if err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	return jws.CompactSerialize()
}

// Bearer holds the claims of a verified Loggia token.
type Bearer struct {
	Principal gallery.PrincipalID
	Tenant    gallery.TenantID
	Groups    []gallery.PrincipalID // asserted by an external provider
	Expires   time.Time

	UnmatchedGroup string // see authn.Principal
	Credential     gallery.LoginCredential
}

// Verify checks the algorithm, key, signature, issuer, audience and times of a Loggia token. The caller must still
// check that the principal exists and is enabled. Errors are of the kind gallery.ErrUnauthenticated.
func (s *Service) Verify(v View, token string) (Bearer, error) {
	cluster := v.Cluster()
	if cluster == nil {
		return Bearer{}, unauthenticated("the access token is unknown or revoked")
	}
	payload, c, err := s.verify(v, token, IssuerOf(cluster.ID), AudienceOf(cluster.ID))
	if err != nil {
		if errors.Is(err, errExpired) {
			return Bearer{}, &gallery.Error{Kind: gallery.ErrExpired, Op: "authenticate", Message: "the access token has expired"}
		}
		return Bearer{}, unauthenticated("the access token was refused: " + reason(err))
	}
	var got struct {
		Object string   `json:"oid"`
		Tenant string   `json:"tid"`
		Groups []string `json:"groups"`

		UnmatchedGroup string                  `json:"unmatched_group"`
		Credential     gallery.LoginCredential `json:"login_credential"`
	}
	if err := json.Unmarshal(payload, &got); err != nil || !gallery.ValidID(got.Object) ||
		c.Subject != got.Object || len(got.Groups) > MaxGroups {
		return Bearer{}, unauthenticated("the access token was refused: its claims are malformed")
	}
	out := Bearer{
		Principal:      gallery.PrincipalID(got.Object),
		Tenant:         gallery.TenantID(got.Tenant),
		Expires:        c.Expires.time(),
		UnmatchedGroup: got.UnmatchedGroup,
		Credential:     got.Credential,
	}
	for _, g := range got.Groups {
		out.Groups = append(out.Groups, gallery.PrincipalID(g))
	}
	return out, nil
}

func (s *Service) verify(v View, token, issuer, aud string) ([]byte, claims, error) {
	payload, err := open(token, ownAlgorithms, func(id string, _ jose.SignatureAlgorithm) []any {
		if len(id) > 64 {
			return nil
		}
		row := v.SigningKey(id)
		if row == nil {
			return nil
		}
		k, err := s.keys.verifying(row)
		if err != nil {
			s.o.Logger.Error("a signing key cannot be read", "key", row.ID, "error", err)
			return nil
		}
		return []any{k}
	})
	if err != nil {
		return nil, claims{}, err
	}

	got, err := read(payload)
	if err != nil {
		return nil, got, err
	}
	switch {
	case got.Issuer != issuer:
		return nil, got, refused("issuer mismatch")
	case !got.Audience.is(aud):
		return nil, got, refused("audience mismatch")
	}
	return payload, got, got.checkTimes(s.o.Clock.Now())
}
