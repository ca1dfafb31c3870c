package service_test

import (
	"testing"

	"loggia/api/authn"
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
