package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func tenantPut(e *entry, c *command.TenantPut) (*gallery.Tenant, error) {
	row := c.Tenant
	row.Created = e.Now()
	var etag uint64
	if old := e.Tenant(row.ID); old != nil {
		etag, row.Created = old.ETag, old.Created
	}
	if err := checkPrecondition(c.If, string(row.ID), etag); err != nil {
		return nil, err
	}
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

func subscriptionPut(e *entry, c *command.SubscriptionPut) (*gallery.Subscription, error) {
	row := c.Subscription
	name := string(row.ID)
	row.Created = e.Now()
	var etag uint64
	old := e.Subscription(row.ID)
	if old != nil {
		etag, row.Created = old.ETag, old.Created
	}
	if err := checkPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	if old != nil && old.Tenant != row.Tenant {
		return nil, &gallery.Error{Kind: gallery.ErrImmutable, Resource: name, Field: "tenant", Message: "a subscription cannot move to another tenant"}
	}
	if e.Tenant(row.Tenant) == nil {
		return nil, invalid(name, "tenant", "no tenant %s", row.Tenant)
	}
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

func subscriptionDelete(e *entry, c *command.SubscriptionDelete) (*none, error) {
	name := string(c.ID)
	row := e.Subscription(c.ID)
	if row == nil {
		return nil, notFound("subscription", c.ID)
	}
	if err := checkPrecondition(c.If, name, row.ETag); err != nil {
		return nil, err
	}
	if cl := e.Cluster(); cl != nil && cl.Subscription == c.ID {
		return nil, fail(gallery.ErrNotAllowed, name, "the default subscription cannot be deleted")
	}
	groups := e.Groups(c.ID)
	for _, g := range groups {
		if !g.Ref.IsDefault() || !groupEmpty(e.View, g.Ref) {
			return nil, fail(gallery.ErrInUse, name, "it has %s", describeList(groups, "resource group", func(g *gallery.ResourceGroup) string { return g.Ref.String() }))
		}
	}
	if n := e.HostCount(c.ID); n > 0 {
		return nil, fail(gallery.ErrInUse, name, "it has hosts (%d); delete them first", n)
	}
	for _, g := range groups {
		state.Delete(e.Tx, g)
	}
	for _, d := range e.Deployments(c.ID) { // only those at subscription scope are left
		dropDeployment(e.Tx, d)
	}
	for _, d := range e.DiagnosticSettings(c.ID.Scope()) {
		state.Delete(e.Tx, d)
	}
	trimRevokedContents(e.Tx, c.ID, 0)
	dropAssignments(e.Tx, c.ID.Scope())
	state.Delete(e.Tx, row)
	pruneRegionAccess(e.Tx)
	return nil, nil
}

// createTenancyRows writes the rows that cluster version 2 requires: the default tenant and subscription, and the
// resource groups that existing galleries name.
func createTenancyRows(e *entry, c *gallery.Cluster) {
	state.Put(e.Tx, &gallery.Tenant{ID: c.Tenant, Name: state.DefaultName, Created: c.Created, ETag: e.Index()})
	state.Put(e.Tx, &gallery.Subscription{ID: c.Subscription, Tenant: c.Tenant, Name: state.DefaultName, Created: c.Created, ETag: e.Index()})
	for _, g := range e.Galleries("") {
		if e.Group(g.Group()) == nil {
			createGroup(e, g.Group(), g.Location)
		}
	}
}

func createGroup(e *entry, ref gallery.GroupRef, at gallery.RegionName) {
	state.Put(e.Tx, &gallery.ResourceGroup{Ref: ref, Location: at, ETag: e.Index(), Created: e.Now(), Updated: e.Now(),
		CreatedBy: e.Principal, UpdatedBy: e.Principal})
}
