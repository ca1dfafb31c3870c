package service_test

import (
	"errors"
	"testing"

	"loggia/api/authn"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestAssignmentDoesNotNameAPrincipalOfAnotherTenant(t *testing.T) {
	c := memservice.New(t)
	scope := c.AddTenant("acme").Scope()
	owner := c.As("acme", "Owner", scope)
	guest, _ := authn.From(c.As("default", "Reader", memservice.Subscription.Scope()))
	for range 2 { // the second request finds the assignment
		got, err := c.Roles.Assign(owner, gallery.RoleAssignment{Principal: guest.ID, Role: "Reader", Scope: scope})
		if err != nil || got.PrincipalName != "" {
			t.Errorf("got %+v, %v", got, err)
		}
	}
}

// The events of a shared image name its publishers and its other consumers, with their addresses.
func TestSharingAnImageDoesNotShareItsActivityLog(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	c.AddTenant("acme")
	q := v1.ActivityQuery{Scope: image.Scope()}
	if page, err := c.Activity.Activity(c.As("acme", "Reader", image.Scope()), q); !errors.Is(err, gallery.ErrForbidden) {
		t.Errorf("a reader from another tenant gets %+v, %v", page.Value, err)
	}
	for tenant, scope := range map[string]string{"default": image.Scope(), "acme": memservice.Subscription.Scope()} {
		if page, err := c.Activity.Activity(c.As(tenant, "Reader", scope), q); err != nil || len(page.Value) == 0 {
			t.Errorf("a reader of %s from tenant %s gets %+v, %v", scope, tenant, page.Value, err)
		}
	}
}
