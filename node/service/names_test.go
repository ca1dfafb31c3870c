package service_test

import (
	"errors"
	"strings"
	"testing"

	"loggia/api/resource"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestNodesByName(t *testing.T) {
	c := memservice.New(t)
	id := string(c.Machine.View().Nodes("south")[0].ID)
	for _, name := range []string{id, strings.ToUpper(id), id[:8], "south", "south-1", "south-1.example", "south-1.example:7443"} {
		if limit, err := c.Cluster.PutLimit(c.Operator, gallery.Limit{Key: gallery.LimitKey{FromNode: gallery.NodeID(name)}, Rate: 10e6}, resource.Condition{}); err != nil ||
			string(limit.Key.FromNode) != id {
			t.Errorf("%s: got %+v, %v", name, limit, err)
		}
	}
	for _, name := range []string{"west", id[:3]} {
		if err := c.Cluster.Promote(c.Operator, name); !errors.Is(err, gallery.ErrNotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPrincipalsAndTenantsByName(t *testing.T) {
	c := memservice.New(t)
	other := c.AddTenant("other")
	request := gallery.Principal{Kind: "ServicePrincipal", Name: "ci", Tenant: "Other"}
	ci, err := c.Identity.CreatePrincipal(c.Operator, request, false)
	c.Must(nil, err)
	if got, err := c.Identity.Principal(c.Operator, "CI"); err != nil || got.ID != ci.ID {
		t.Errorf("got %+v, %v", got, err)
	}
	owner := c.As("", "Owner", "/")
	if _, err := c.Identity.Principal(owner, "ci"); !errors.Is(err, gallery.ErrNotFound) {
		t.Errorf("another tenant's principal: %v", err)
	}
	if _, err := c.Identity.CreatePrincipal(owner, request, false); !errors.Is(err, gallery.ErrNotFound) {
		t.Errorf("another tenant: %v", err)
	}
	c.Must(c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: "Group", Name: "ci"}, false))
	_, err = c.Roles.Assign(c.Operator, gallery.RoleAssignment{Principal: "ci", Role: "Owner", Scope: other.Scope()})
	if !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("ambiguous principal: %v", err)
	}
	c.Must(c.Directory.CreateTenant(c.Operator, gallery.Tenant{Name: "other"}))
	if _, err := c.Identity.CreatePrincipal(c.Operator, request, false); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("ambiguous tenant: %v", err)
	}
}
