package service_test

import (
	"context"
	"errors"
	"testing"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/service"
	"loggia/testing/harness/memservice"
)

// overtakenLog lets another node's write commit before the next proposal.
type overtakenLog struct {
	*memservice.Cluster
	rival func()
}

func (l *overtakenLog) Propose(ctx context.Context, h command.Header, c command.Command) (command.Result, error) {
	if rival := l.rival; rival != nil {
		l.rival = nil
		rival()
	}
	return l.Cluster.Propose(ctx, h, c)
}

func TestIdentityUpdatesKeepAnotherNodesChange(t *testing.T) {
	c := memservice.New(t)
	log := &overtakenLog{Cluster: c}
	identity := service.New(service.Options{State: c.Machine, Log: log, Access: allowAll{}}).Identity

	c.Must(c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: gallery.KindServicePrincipal, Name: "ci"}, false))
	log.rival = func() { c.Must(c.Identity.PatchPrincipal(c.Operator, "ci", nil, new(true))) }
	if p, err := identity.PatchPrincipal(c.Operator, "ci", new("build"), nil); err != nil || p.Name != "build" || !p.Disabled {
		t.Errorf("principal: got %+v, %v", p, err)
	}

	c.Must(c.Identity.CreateIssuer(c.Operator, corp))
	log.rival = func() {
		c.Must(c.Identity.UpdateIssuer(c.Operator, "corp", false, func(i *gallery.Issuer) { i.NameClaim = "nick" }))
	}
	i, err := identity.UpdateIssuer(c.Operator, "corp", false, func(i *gallery.Issuer) { i.GroupClaim = "groups" })
	if err != nil || i.NameClaim != "nick" || i.GroupClaim != "groups" {
		t.Errorf("issuer: got %+v, %v", i, err)
	}
}

type allowAll struct{ service.Authorizer }

func (allowAll) Allowed(context.Context, string, string, string) error { return nil }

// During an upgrade, the requests of a new client must work, and must not put a new field into the log.
func TestOnlyNewNameAndOnlyEmpty(t *testing.T) {
	c := memservice.New(t)
	c.Must(c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: gallery.KindGroup, Name: "ci"}, true))
	c.Must(c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: gallery.KindServicePrincipal, Name: "ci"}, true))
	_, err := c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: gallery.KindGroup, Name: "CI"}, true)
	if !errors.Is(err, gallery.ErrPrecondition) {
		t.Errorf("a second group of the name: %v", err)
	}

	c.AddImage()
	group := gallery.GroupRef{Subscription: memservice.Subscription, Group: gallery.DefaultGroup}
	if err := c.Resources.DeleteGroup(c.Operator, group, resource.Write{OnlyEmpty: true}); !errors.Is(err, gallery.ErrInUse) {
		t.Errorf("deleting a group with a gallery: %v", err)
	}
}
