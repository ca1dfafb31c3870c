package service_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/testing/harness/memservice"
)

func wantRefusal(t *testing.T, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v with %q", err, kind, text)
	}
}

// storeToken stores a token, and returns its id and a request that presents it.
func storeToken(c *memservice.Cluster, token gallery.AccessToken) (gallery.TokenID, context.Context) {
	token.ID = gallery.TokenID(uuid.NewString())
	token.Hash = digest.Of([]byte(token.ID))
	token.Principal = token.Name
	c.Apply(&command.AccessTokenPut{Token: token})
	return token.ID, authn.With(c.Operator, authn.Principal{Name: token.Name, Token: token.ID})
}

func TestTokenNamedAfterAPrincipal(t *testing.T) {
	c := memservice.New(t)
	owner := c.As("", "Owner", "/")
	create := func(ctx context.Context, name, principal string) error {
		_, _, err := c.Identity.CreateToken(ctx, name, principal, "")
		return err
	}
	c.AddTenant("other")
	for _, p := range []gallery.Principal{{Name: "ci"}, {Name: "twin"}, {Name: "twin"}, {Name: "foreign", Tenant: "other"}} {
		p.Kind = gallery.KindServicePrincipal
		c.Must(c.Identity.CreatePrincipal(c.Operator, p, false))
	}
	for _, name := range []string{"ci", "CI", "twin", "foreign"} {
		wantRefusal(t, create(c.Operator, name, ""), gallery.ErrConflict, "all rights")
	}
	wantRefusal(t, create(owner, "ci", ""), gallery.ErrConflict, `--principal "ci"`)
	c.Must(nil, errors.Join(create(c.Operator, "ci", "ci"), create(c.Operator, "laptop", ""), create(owner, "Owner", ""),
		create(owner, "foreign", "")))
}

func TestLastOperatorTokenStays(t *testing.T) {
	for _, version := range []uint32{feature.LastOperatorToken - 1, feature.LastOperatorToken} {
		c := memservice.NewAt(t, version)
		owner, _ := authn.From(c.As("", "Owner", "/"))
		first, _ := storeToken(c, gallery.AccessToken{Name: "first"})
		expired, _ := storeToken(c, gallery.AccessToken{Name: "expired", Expires: time.Now().Add(-time.Hour)})
		storeToken(c, gallery.AccessToken{Name: "owned", Owner: owner.ID})
		wantRefusal(t, c.Identity.DeleteToken(c.Operator, string(first)), gallery.ErrConflict, "last operator token")
		c.Must(nil, c.Identity.DeleteToken(c.Operator, string(expired)))
		storeToken(c, gallery.AccessToken{Name: "second"})
		c.Must(nil, c.Identity.DeleteToken(c.Operator, string(first)))
	}
}

func TestLostRegionEndsItsOperatorTokens(t *testing.T) {
	c := memservice.New(t)
	remove := func(ctx context.Context) error {
		_, err := c.Cluster.RemoveRegion(ctx, "south", true)
		return err
	}
	south := c.Machine.View().Nodes("south")[0].ID
	id, holder := storeToken(c, gallery.AccessToken{Name: "admin", Node: south, Region: "south"})
	wantRefusal(t, remove(holder), gallery.ErrConflict, "which you are using")
	wantRefusal(t, remove(c.As("", "Owner", "/")), gallery.ErrConflict, "last operator token")

	kept, successor := storeToken(c, gallery.AccessToken{Name: "successor"})
	mirror := gallery.Mirror{Image: c.AddImage().Ref, URL: "https://images.example/a.raw", Interval: time.Hour, Location: "north"}
	c.Must(c.Mirrors.PutMirror(holder, mirror, false, resource.Condition{}))
	wantRefusal(t, remove(successor), gallery.ErrConflict, "g/i")
	c.Must(c.Mirrors.PutMirror(successor, mirror, false, resource.Condition{}))
	c.Must(nil, remove(successor))
	if v := c.Machine.View(); v.AccessToken(id) != nil || v.AccessToken(kept) == nil {
		t.Errorf("the tokens after the removal are %+v", v.AccessTokens())
	}
}

// A recovery removes nodes too, and must leave the operator a way in.
func TestPlainNodeRemovalKeepsTokens(t *testing.T) {
	c := memservice.New(t)
	south := c.Machine.View().Nodes("south")[0].ID
	id, _ := storeToken(c, gallery.AccessToken{Name: "admin", Node: south, Region: "south"})
	c.Apply(&command.NodeRemove{ID: south})
	if c.Machine.View().AccessToken(id) == nil {
		t.Error("the token has ended")
	}
}

func TestAutoCreatedUserIsNotDeleted(t *testing.T) {
	c := memservice.New(t)
	c.Must(c.Identity.CreateIssuer(c.Operator, gallery.Issuer{Name: "corp", URL: "https://sso.example", ClientID: "c", AutoCreate: true}))
	for name, kind := range map[string]gallery.PrincipalKind{"dave": gallery.KindUser, "team": gallery.KindGroup} {
		external := &gallery.ExternalIdentity{Issuer: "corp", Subject: name}
		p := gallery.Principal{Kind: kind, Name: name, External: external}
		if kind == gallery.KindUser {
			p.UserName = name
		}
		c.Must(c.Identity.CreatePrincipal(c.Operator, p, false))
	}
	c.Must(nil, c.Identity.DeletePrincipal(c.Operator, "team"))
	for _, disabled := range []bool{false, true} {
		c.Must(c.Identity.PatchPrincipal(c.Operator, "dave", nil, &disabled))
		wantRefusal(t, c.Identity.DeletePrincipal(c.Operator, "dave"), gallery.ErrConflict, "principal disable")
	}
	c.Must(c.Identity.UpdateIssuer(c.Operator, "corp", false, func(i *gallery.Issuer) { i.AutoCreate = false }))
	c.Must(nil, c.Identity.DeletePrincipal(c.Operator, "dave"))
}

// The services in memory have no HTTP client, so no issuer is contacted.
func TestAutoCreateIsRefusedForPublicCI(t *testing.T) {
	c := memservice.New(t)
	const public = "https://token.actions.githubusercontent.com"
	_, err := c.Identity.CreateIssuer(c.Operator, gallery.Issuer{Name: "ci", URL: public, ClientID: "c", AutoCreate: true})
	wantRefusal(t, err, gallery.ErrInvalid, "federation add")

	update := func(name string, change func(*gallery.Issuer)) error {
		_, err := c.Identity.UpdateIssuer(c.Operator, name, true, change)
		return err
	}
	closed, err := c.Identity.CreateIssuer(c.Operator, gallery.Issuer{Name: "ci", URL: public, ClientID: "c"})
	c.Must(nil, err)
	wantRefusal(t, update("ci", func(i *gallery.Issuer) { i.AutoCreate = true }), gallery.ErrInvalid, public)
	c.Must(c.Identity.CreateIssuer(c.Operator, gallery.Issuer{Name: "corp", URL: public + "/corp", ClientID: "d", AutoCreate: true}))
	wantRefusal(t, update("corp", func(i *gallery.Issuer) { i.URL = public }), gallery.ErrInvalid, public)

	closed.AutoCreate = true // as an earlier release has stored it
	c.Apply(&command.IssuerPut{Issuer: closed})
	c.Must(nil, update("ci", func(i *gallery.Issuer) { i.NameClaim = "actor" }))
	c.Must(nil, update("ci", func(i *gallery.Issuer) { i.AutoCreate = false }))
}

func TestSASURLAndItsCreatorsToken(t *testing.T) {
	for version, ends := range map[uint32]bool{feature.CreatorLogins - 1: false, feature.CreatorLogins: true} {
		c := memservice.NewAt(t, version)
		c.AddImage() // and its resource group
		ref := gallery.SnapshotRef{GroupRef: gallery.GroupRef{Subscription: memservice.Subscription, Group: "default"}, Name: "s"}
		disk := c.UploadDisk("north")
		c.Must(c.Snapshots.UpdateSnapshot(c.Operator, ref, resource.Write{}, func(s *gallery.Snapshot) error {
			s.Disk = disk
			return nil
		}))
		storeToken(c, gallery.AccessToken{Name: "spare"})
		id, creator := storeToken(c, gallery.AccessToken{Name: "job", Expires: time.Now().Add(-time.Hour)})
		c.Must(c.Snapshots.GrantAccess(creator, ref, gallery.MaxLongAccessLife, resource.Write{}))
		c.Must(c.Snapshots.UpdateSnapshot(c.Operator, ref, resource.Write{}, func(s *gallery.Snapshot) error {
			s.Tags = map[string]string{"changed": "yes"}
			return nil
		}))

		row := c.Machine.View().Snapshot(ref)
		works := func() bool { return c.Rights.SASCreatorAllowed(row, row.Access[0].ID) }
		swept := c.Machine.View().ExpiredTokens(time.Now().Add(gallery.ExpiredTokenHistory), 10).Access
		if !works() || ends && len(swept) > 0 {
			t.Errorf("version %d: the token's expiry ends the URL", version)
		}
		c.Must(nil, c.Identity.DeleteToken(c.Operator, string(id)))
		if works() == ends {
			t.Errorf("version %d: the URL works after the token's deletion: %t", version, works())
		}
	}
}
