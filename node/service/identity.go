package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/backoff"
	"loggia/node/auth/tokens"
	"loggia/node/reach"
)

func (s *Identity) Me(ctx context.Context) (v1.Identity, error) {
	p, _ := authn.From(ctx)
	out := v1.Identity{
		ID:       string(p.ID),
		Kind:     string(p.Kind),
		Name:     p.Name,
		ClientID: string(p.AppID),
		Tenant:   string(p.Tenant),
		Expires:  p.Until,
	}
	if p.Operator() {
		out.Kind = "Operator"
	}

	if cluster := s.o.State.View().Cluster(); cluster != nil {
		out.ClusterVersion = cluster.Version
	}
	out.Region = string(resource.CallerOf(ctx).Region)
	if out.Region != "" {
		for _, node := range s.o.State.View().Nodes(gallery.RegionName(out.Region)) {
			out.RegionNodes = append(out.RegionNodes, node.Address)
		}
		out.Nodes = reach.Nodes(s.o.State.View(), resource.CallerOf(ctx).NameRegion())
	}

	if sub, err := s.currentSubscription(ctx, s.o.State.View()); err == nil && s.o.Access.Sees(ctx, sub) {
		out.Subscription = string(sub)
	}

	for _, g := range p.Groups {
		out.Groups = append(out.Groups, string(g))
	}
	if p.UnmatchedGroup != "" {
		out.Warning = fmt.Sprintf("your group %q gives you no roles, because its path differs from the subject of the "+
			"group of that name; an administrator can correct the subject, or the issuer's --group-prefix "+
			"(/ for Keycloak's full paths); then log in again", p.UnmatchedGroup)
	}
	return out, nil
}

func (s *Identity) Bootstrap(ctx context.Context, r v1.BootstrapRequest) (v1.Bootstrap, error) {
	c, err := s.defaults(s.o.State.View())
	if err != nil {
		return v1.Bootstrap{}, err
	}

	r.Name = cmp.Or(r.Name, "owner")
	ctx, secrets := s.secretSource(ctx)
	row, err := s.newSecret(secrets, r.Secret, "bootstrap", "")
	if err != nil {
		return v1.Bootstrap{}, err
	}
	owner := gallery.Principal{
		ID:      gallery.PrincipalID(uuid.NewString()),
		Tenant:  c.Tenant,
		Kind:    gallery.KindServicePrincipal,
		AppID:   gallery.AppID(uuid.NewString()),
		Name:    r.Name,
		Secrets: []gallery.Secret{row},
	}

	p, err := put[gallery.Principal](ctx, s.core,
		&command.ACLBootstrap{Assignment: gallery.AssignmentID(uuid.NewString()), Role: rbac.Owner, Principal: owner})
	if err != nil {
		return v1.Bootstrap{}, err
	}

	_, text, err := secrets.findClientSecret(&p, r.Secret)
	if err != nil {
		return v1.Bootstrap{}, err
	}

	s.awaitKey(ctx)
	return v1.Bootstrap{
		Tenant:       string(c.Tenant),
		Subscription: string(c.Subscription),
		ID:           string(p.ID),
		ClientID:     string(p.AppID),
		ClientSecret: text,
	}, nil
}

// ReplaceKeys creates a new token signing key and deletes all earlier ones. It implements manage.Services.Identity. Its
// commands have no idempotency key, so a repeated request replaces the keys again.
func (s *Identity) ReplaceKeys(ctx context.Context) error {
	c := resource.CallerOf(ctx)
	c.RequestID = ""
	ctx = resource.WithCaller(ctx, c)
	old := s.o.State.View().SigningKeys()
	k, err := tokens.NewSigningKey(s.o.ClusterSecret, time.Now())
	if err != nil {
		return err
	}
	if _, err := s.propose(ctx, &command.SigningKeyPut{Key: k}); err != nil {
		return err
	}
	for _, row := range old {
		_, err := s.propose(ctx, &command.SigningKeyDelete{ID: row.ID, Force: true})
		if err != nil && !errors.Is(err, gallery.ErrNotFound) {
			return err
		}
	}
	return nil
}

// awaitKey waits, for at most keyPatience, until the cluster has a signing key, without which logins fail. The leader
// creates the first key right after bootstrap.
func (s *Identity) awaitKey(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, keyPatience)
	defer cancel()
	for len(s.o.State.View().SigningKeys()) == 0 {
		if backoff.Sleep(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
}

const keyPatience = 10 * time.Second
