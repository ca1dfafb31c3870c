package service_test

import (
	"context"
	"errors"
	"testing"

	"loggia/api/resource"
	"loggia/gallery"
	"loggia/node/service"
	"loggia/testing/harness/memservice"
)

// allVoters is a Raft configuration in which every node votes.
type allVoters struct {
	service.Consensus
	c *memservice.Cluster
}

func (a allVoters) Servers() (servers []service.Server, _ error) {
	for _, n := range a.c.Machine.View().Nodes("") {
		servers = append(servers, service.Server{ID: n.ID, Voter: true})
	}
	return servers, nil
}

// A client repeats a deletion whose response was lost, and by then the name no longer resolves.
func TestRepeatedDeletionSucceeds(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	c.Must(c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: gallery.KindServicePrincipal, Name: "p"}, false))
	c.Must(c.Feeds.CreateFeed(c.Operator, gallery.Feed{Name: "f", Gallery: image.Ref.GalleryRef}, true))
	reader := gallery.RoleAssignment{Principal: "q", Role: "Reader", Scope: memservice.Subscription.Scope()}
	c.Must(c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: gallery.KindServicePrincipal, Name: "q"}, false))
	c.Must(c.Roles.Assign(c.Operator, reader))
	members := service.New(service.Options{State: c.Machine, Log: c, Keys: memservice.Idle{}, Cluster: allVoters{c: c}}).Cluster
	for name, remove := range map[string]func(context.Context) error{
		"principal": func(ctx context.Context) error { return c.Identity.DeletePrincipal(ctx, "p") },
		"feed":      func(ctx context.Context) error { return c.Feeds.DeleteFeed(ctx, "f") },
		"role":      func(ctx context.Context) error { return c.Roles.UnassignRole(ctx, reader) },
		"member":    func(ctx context.Context) error { return members.RemoveMember(ctx, "south") },
	} {
		as := func(key string) context.Context {
			return resource.WithCaller(c.Operator, resource.Caller{RequestID: name + key})
		}
		if err := errors.Join(remove(as("first")), remove(as("first"))); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := remove(as("second")); !errors.Is(err, gallery.ErrNotFound) {
			t.Errorf("%s, in another request: %v", name, err)
		}
	}
}

func TestRepeatedRenameOfAnIssuerSucceeds(t *testing.T) {
	c := memservice.New(t)
	c.Must(c.Identity.CreateIssuer(c.Operator, gallery.Issuer{Name: "old", URL: "https://login.example.org", ClientID: "loggia"}))
	ctx := resource.WithCaller(c.Operator, resource.Caller{RequestID: "rename"})
	for range 2 {
		if got, err := c.Identity.UpdateIssuer(ctx, "old", false, func(i *gallery.Issuer) { i.Name = "new" }); err != nil || got.Name != "new" {
			t.Fatalf("got %+v, %v", got, err)
		}
	}
}

// A client that has failed over from south still creates its resources there.
func TestDefaultLocationAfterAFailover(t *testing.T) {
	c := memservice.New(t)
	ctx := resource.WithCaller(c.Operator, resource.Caller{Region: "north", Home: "south"})
	ref := gallery.GalleryRef{Subscription: memservice.Subscription, Gallery: "away"}
	c.Must(c.Galleries.UpdateGallery(ctx, ref, resource.Write{}, func(*gallery.Gallery) error { return nil }))
	if got := c.Machine.View().Gallery(ref).Location; got != "south" {
		t.Errorf("the gallery is in %s", got)
	}
}
