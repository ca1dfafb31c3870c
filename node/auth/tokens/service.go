// Package tokens issues and verifies credentials: Loggia's own JWTs, client secrets, client assertions, and the ID
// tokens of external OIDC providers.
package tokens

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"loggia/api/sts"
	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/internal/steady"
	"loggia/node/raftclient"
)

// View is the part of the cluster state that a Service reads. Missing rows are nil.
type View interface {
	Cluster() *gallery.Cluster
	SigningKey(id string) *gallery.SigningKey
	SigningKeys() []*gallery.SigningKey
	PrincipalByApp(app gallery.AppID) *gallery.Principal
	UserByExternal(x gallery.ExternalIdentity) *gallery.Principal
	GroupByExternal(x gallery.ExternalIdentity) *gallery.Principal
	Issuers() []*gallery.Issuer
	FederatedCredentials(id gallery.PrincipalID) []*gallery.FederatedCredential
}

// Options is what a Service needs.
type Options struct {
	State   func() View
	Reads   raftclient.ReadBarrier
	Writer  raftclient.Writer
	Reports raftclient.Reporter
	Secret  []byte // the cluster secret, which unseals the signing keys
	Clock   steady.Source
	Logger  *slog.Logger
	Proxy   outgoing.Proxy // for requests to external issuers; nil: none
}

// Service issues and verifies tokens from the node's local state, so that logins work without a leader. It is safe for
// concurrent use.
type Service struct {
	o        Options
	keys     *keyring
	used     replay
	keyCache *keyCache
	decoy    func() []any // a public key that no client has
}

var _ sts.Service = (*Service)(nil)

func New(o Options) *Service {
	return &Service{
		o:        o,
		keys:     newKeyring(o.Secret),
		used:     replay{seen: map[string]time.Time{}},
		keyCache: newKeyCache(o.Clock, o.Proxy),
		decoy:    sync.OnceValue(newDecoy),
	}
}

// Names implements sts.Service.
func (s *Service) Names() (sts.Names, error) {
	c := s.o.State().Cluster()
	if c == nil {
		return sts.Names{}, &gallery.Error{Kind: gallery.ErrUnavailable, Message: "the cluster is not bootstrapped yet"}
	}
	return sts.Names{Cluster: c.ID, Tenant: c.Tenant, Issuer: IssuerOf(c.ID), Audience: AudienceOf(c.ID)}, nil
}

// Keys implements sts.Service.
func (s *Service) Keys() []json.RawMessage {
	rows := s.o.State().SigningKeys()
	s.keys.forget(rows)
	var out []json.RawMessage
	for _, r := range rows {
		out = append(out, json.RawMessage(r.Public))
	}
	return out
}

// Token implements sts.Service.
func (s *Service) Token(ctx context.Context, g sts.Grant) (sts.Answer, error) {
	var m Minted
	var err error
	if g.Type == sts.GrantExchange {
		m, err = s.exchange(ctx, g)
	} else if c, ok := federatedClaims(g); ok {
		m, err = s.federated(ctx, g, c)
	} else {
		m, err = s.client(s.o.State(), g)
		if errors.Is(err, sts.ErrClient) {
			s.catchUp(ctx)
			m, err = s.client(s.o.State(), g)
		}
	}
	if err != nil {
		return sts.Answer{}, err
	}
	return sts.Answer{Token: m.Token, Issued: m.Issued, Expires: m.Expires}, nil
}

// client serves the client_credentials grant.
func (s *Service) client(v View, g sts.Grant) (Minted, error) {
	id := g.Client
	if g.Assertion != "" {
		id = assertedClient(g.Assertion, g.Client)
	}
	p := v.PrincipalByApp(gallery.AppID(id))
	good, how := s.proves(v, p, g)
	// An unknown client is refused only after the same work as a known one, so that timing reveals nothing (S2).
	if !good || p == nil || p.Disabled || p.Kind != gallery.KindServicePrincipal || g.Tenant != "" && g.Tenant != string(p.Tenant) {
		return Minted{}, sts.ErrClient
	}
	return s.mint(v, p, claimedGroups{}, how)
}

// proves reports whether the client has authenticated as p. It does the same work if p is nil.
func (s *Service) proves(v View, p *gallery.Principal, g sts.Grant) (bool, proof) {
	if g.Assertion != "" {
		if err := s.assertion(v, p, g); err != nil {
			s.o.Logger.Debug("a client assertion was refused", "client", g.Client, "error", err)
			return false, proof{}
		}
		return true, proof{byAssertion, s.assertingKey(p, g.Assertion)}
	}
	secret := matchingSecret(p, g.Secret, s.o.Clock.Now())
	if secret == nil {
		return false, proof{}
	}
	return true, proof{bySecret, secretCredential(secret)}
}

// catchUp updates the state if a leader responds in time. An unknown client may have just been created through another
// node.
func (s *Service) catchUp(ctx context.Context) {
	_, _, _ = s.o.Reads.Barrier(ctx, raftclient.Default)
}
