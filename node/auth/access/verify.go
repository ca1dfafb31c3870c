// Package access authenticates callers and checks their permissions. It uses the node's local state, so it needs no
// leader.
package access

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/remedy"
	"loggia/internal/steady"
	"loggia/node/auth/tokens"
	"loggia/node/raftclient"
)

// View is the part of the cluster state that this package reads. Missing rows are nil.
type View interface {
	tokens.View
	AccessToken(id gallery.TokenID) *gallery.AccessToken
	AccessTokenByHash(hash digest.Digest) *gallery.AccessToken
	HostByID(id gallery.HostID) *gallery.Host
	Principal(id gallery.PrincipalID) *gallery.Principal
	Subscription(id gallery.SubscriptionID) *gallery.Subscription
	Subscriptions(tenant gallery.TenantID) []*gallery.Subscription
	GroupsOf(p *gallery.Principal, also ...gallery.PrincipalID) []gallery.PrincipalID
	AssignmentsOf(id gallery.PrincipalID) []*gallery.RoleAssignment
	Role(id gallery.RoleID) *gallery.RoleDefinition
	Gallery(ref gallery.GalleryRef) *gallery.Gallery
	Image(ref gallery.ImageRef) *gallery.Image
	SharedGallery(name gallery.SharedName) *gallery.Gallery
	Upload(id gallery.UploadID) *gallery.Upload
	UploadOfDisk(id gallery.DiskID) *gallery.Upload
	VersionsOfDisk(id gallery.DiskID) []*gallery.ImageVersion
	SnapshotsOfDisk(id gallery.DiskID) []*gallery.Snapshot
}

// Options is what Access needs.
type Options struct {
	State  func() View
	Tokens interface {
		Verify(v tokens.View, token string) (tokens.Bearer, error)
	}
	Reads raftclient.ReadBarrier
	Clock steady.Source
	Log   *slog.Logger
}

// Access authenticates and authorizes callers. It is safe for concurrent use.
type Access struct{ o Options }

var _ authn.Verifier = (*Access)(nil)

func New(o Options) *Access { return &Access{o} }

func refused(why string) error {
	return &gallery.Error{Kind: gallery.ErrUnauthenticated, Op: "authenticate", Message: why}
}

func expired(why string) error {
	return &gallery.Error{Kind: gallery.ErrExpired, Op: "authenticate", Message: why}
}

// Verify implements authn.Verifier. It accepts the cluster's access tokens and its JWTs. It reads the principal's row
// on every call, so disabling a principal takes effect as soon as this node has applied it. It refuses the
// credentials of hosts; see WithHosts.
func (a *Access) Verify(ctx context.Context, token string) (authn.Principal, error) {
	p, err := a.authenticate(ctx, token)
	if p.Host != "" {
		return authn.Principal{}, refused("the credential of a host is only for loggia agent and loggia pull")
	}
	return p, err
}

func (a *Access) authenticate(ctx context.Context, token string) (authn.Principal, error) {
	p, err := a.verify(token)
	if errors.Is(err, errUnknownToken) || errors.Is(err, errGone) || errors.Is(err, errUnknownHost) {
		// It may have been created through another node a moment ago. Without a leader, the local state is used.
		_, _, _ = a.o.Reads.Barrier(ctx, raftclient.Default)
		return a.verify(token)
	}
	return p, err
}

func (a *Access) verify(token string) (authn.Principal, error) {
	v := a.o.State()
	switch {
	case token == "":
		refusal := refused("no bearer token; log in, set LOGGIA_TOKEN, or give " + string(remedy.Token))
		return authn.Principal{}, remedy.Carry(refusal, remedy.Token)
	case authn.IsToken(token) || !looksSigned(token):
		return a.static(v, token)
	}
	b, err := a.o.Tokens.Verify(v, token)
	if err != nil {
		return authn.Principal{}, err
	}
	p, err := a.principal(v, b.Principal, b.Groups)
	if err != nil {
		return authn.Principal{}, err
	}
	if p.Tenant != b.Tenant {
		return authn.Principal{}, errGone
	}
	p.Until = b.Expires
	p.UnmatchedGroup = b.UnmatchedGroup
	p.Login = b.Credential
	return p, nil
}

// looksSigned reports whether text has the three parts of a JWT.
func looksSigned(text string) bool {
	dots := 0
	for i := range len(text) {
		if text[i] == '.' {
			dots++
		}
	}
	return dots == 2
}

// static finds an access token by the hash of its secret.
func (a *Access) static(v View, token string) (authn.Principal, error) {
	id, hash, err := authn.ParseToken(token)
	if err != nil {
		return authn.Principal{}, refused("the access token is malformed")
	}
	if hostID, ok := authn.HostOfToken(id); ok {
		return host(v, hostID, hash)
	}
	row := v.AccessTokenByHash(hash)
	switch {
	case row == nil || string(row.ID) != id:
		return authn.Principal{}, errUnknownToken
	case row.Expired(a.o.Clock.Now()):
		return authn.Principal{}, expired("the access token expired at " + row.Expires.Format(time.RFC3339))
	case row.Owner == "":
		return authn.Principal{Name: row.Principal, Token: row.ID, Until: row.Expires}, nil
	}
	p, err := a.principal(v, row.Owner, nil)
	if err != nil {
		return authn.Principal{}, err
	}
	p.Token = row.ID
	p.Until = row.Expires
	return p, nil
}

var errUnknownToken = refused("the access token is unknown or revoked")

// errGone does not reveal whether the principal was deleted, disabled or moved.
var errGone = refused("the principal of the access token does not exist or is disabled")

func (a *Access) principal(v View, id gallery.PrincipalID, vouched []gallery.PrincipalID) (authn.Principal, error) {
	row := v.Principal(id)
	if row == nil || row.Disabled || row.Kind == gallery.KindGroup {
		return authn.Principal{}, errGone
	}
	name := row.Name
	if row.UserName != "" {
		name = row.UserName
	}
	return authn.Principal{
		ID:     row.ID,
		Tenant: row.Tenant,
		Kind:   row.Kind,
		AppID:  row.AppID,
		Name:   name,
		Groups: v.GroupsOf(row, vouched...),
	}, nil
}
