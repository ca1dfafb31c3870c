// Package tenancy applies the commands of tenants, subscriptions, resource groups and deployments.
package tenancy

import (
	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/encryption"
	"loggia/fsm/machine/internal/galleries"
	"loggia/fsm/machine/internal/hosts"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/machine/internal/snapshots"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(deploymentStage),
	apply.Handle(deploymentStart),
	apply.Handle(deploymentReport),
	apply.Handle(deploymentCancel),
	apply.Handle(deploymentDelete),

	apply.Handle(tenantPut),
	apply.Handle(subscriptionPut),
	apply.Handle(subscriptionDelete),
	apply.Handle(groupPut),
	apply.Handle(groupDelete),
	apply.Handle(groupSweep),
}

func tenantPut(e *apply.Entry, c *command.TenantPut) (*gallery.Tenant, error) {
	row := c.Tenant
	row.Created = e.Now()
	var etag uint64
	if old := e.Tenant(row.ID); old != nil {
		etag = old.ETag
		row.Created = old.Created
	}
	if err := apply.CheckPrecondition(c.If, string(row.ID), etag); err != nil {
		return nil, err
	}
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

func subscriptionPut(e *apply.Entry, c *command.SubscriptionPut) (*gallery.Subscription, error) {
	row := c.Subscription
	name := string(row.ID)
	row.Created = e.Now()
	var etag uint64
	old := e.Subscription(row.ID)
	if old != nil {
		etag = old.ETag
		row.Created = old.Created
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	if old != nil && old.Tenant != row.Tenant {
		return nil, &gallery.Error{
			Kind:     gallery.ErrImmutable,
			Resource: name,
			Field:    "tenant",
			Message:  "a subscription cannot move to another tenant",
		}
	}
	if e.Tenant(row.Tenant) == nil {
		return nil, apply.Invalid(name, "tenant", "no tenant %s", row.Tenant)
	}
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

func subscriptionDelete(e *apply.Entry, c *command.SubscriptionDelete) (*apply.None, error) {
	name := string(c.ID)
	row := e.Subscription(c.ID)
	if row == nil {
		return nil, apply.NotFound("subscription", c.ID)
	}
	if err := apply.CheckPrecondition(c.If, name, row.ETag); err != nil {
		return nil, err
	}

	if cl := e.Cluster(); cl != nil && cl.Subscription == c.ID {
		return nil, apply.Fail(gallery.ErrNotAllowed, name, "the default subscription cannot be deleted")
	}
	groups := e.Groups(c.ID)
	for _, g := range groups {
		if !g.Ref.IsDefault() || !groupEmpty(e.View, g.Ref) {
			return nil, apply.Fail(gallery.ErrInUse, name, "it has %s",
				apply.DescribeList(groups, "resource group", func(g *gallery.ResourceGroup) string { return g.Ref.String() }))
		}
	}
	if n := e.HostCount(c.ID); n > 0 {
		return nil, apply.Fail(gallery.ErrInUse, name, "it has hosts (%d); delete them first", n)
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
	for _, t := range e.HostJoinTokens(c.ID) {
		state.Delete(e.Tx, t)
	}
	hosts.TrimRevokedContents(e.Tx, c.ID, 0)
	identity.DropAssignments(e.Tx, c.ID.Scope())

	state.Delete(e.Tx, row)
	admission.PruneRegionAccess(e.Tx)
	return nil, nil
}

// CreateTenancyRows writes the rows that cluster version 2 requires: the default tenant and subscription, and the
// resource groups that existing galleries name.
func CreateTenancyRows(e *apply.Entry, c *gallery.Cluster) {
	state.Put(e.Tx, &gallery.Tenant{ID: c.Tenant, Name: state.DefaultName, Created: c.Created, ETag: e.Index()})
	state.Put(e.Tx, &gallery.Subscription{
		ID:      c.Subscription,
		Tenant:  c.Tenant,
		Name:    state.DefaultName,
		Created: c.Created,
		ETag:    e.Index(),
	})
	for _, g := range e.Galleries("") {
		if e.Group(g.Group()) == nil {
			apply.CreateGroup(e, g.Group(), g.Location)
		}
	}
}

func groupPut(e *apply.Entry, c *command.GroupPut) (*gallery.ResourceGroup, error) {
	row := c.Group
	name := row.Ref.String()
	old := e.Group(row.Ref)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	if e.Subscription(row.Ref.Subscription) == nil {
		return nil, apply.NotFound("subscription", row.Ref.Subscription)
	}

	row.Deleting = false
	row.Operation = ""
	if old != nil {
		if old.Deleting {
			return nil, apply.GroupDeleting(old)
		}
		if err := row.CheckUpdate(old); err != nil {
			return nil, apply.WithResource(err, name)
		}
		row.Ref = old.Ref
		row.Created = old.Created
		row.CreatedBy = old.CreatedBy
	} else {
		if err := checkNewGroup(e.View, &row); err != nil {
			return nil, err
		}
		row.Created = e.Now()
		row.CreatedBy = e.Principal
	}

	row.ETag = e.Index()
	row.Updated = e.Now()
	row.UpdatedBy = e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func checkNewGroup(view *state.View, row *gallery.ResourceGroup) error {
	name := row.Ref.String()
	if view.Region(row.Location) == nil {
		return apply.Invalid(name, "location", "no region %q in this cluster", row.Location)
	}
	return nil
}

func groupEmpty(view *state.View, ref gallery.GroupRef) bool {
	return len(view.DeploymentsOfGroup(ref)) == 0 &&
		len(view.GalleriesOfGroup(ref)) == 0 && len(view.Snapshots(ref)) == 0 && len(view.EncryptionSetsOfGroup(ref)) == 0
}

func groupDelete(e *apply.Entry, c *command.GroupDelete) (*command.GroupDeleted, error) {
	old := e.Group(c.Ref)
	if old == nil {
		return nil, apply.Fail(gallery.ErrNoGroup, c.Ref.String(), "no such resource group")
	}
	if err := apply.CheckPrecondition(c.If, c.Ref.String(), old.ETag); err != nil {
		return nil, err
	}
	if c.OnlyEmpty && len(e.GalleriesOfGroup(c.Ref))+len(e.Snapshots(c.Ref))+len(e.EncryptionSetsOfGroup(c.Ref)) > 0 {
		return nil, apply.Fail(gallery.ErrInUse, c.Ref.String(), "the resource group is not empty, so it was not deleted")
	}
	if err := galleries.CheckGroupDeletable(e.Tx, c.Ref); err != nil {
		return nil, err
	}
	if err := encryption.CheckGroupSetsUnused(e.View, c.Ref); err != nil {
		return nil, err
	}
	row := *old
	row.Deleting = true
	if e.Knows(feature.GroupDeleter) { // for the events of later sweeps, which the leader proposes
		row.UpdatedBy = e.Principal
	}
	if id := e.WaitForGroup(old.Ref); id != "" {
		row.Operation = id
	}
	state.Put(e.Tx, &row)
	return sweepGroup(e, &row), nil
}

func groupSweep(e *apply.Entry, c *command.GroupSweep) (*command.GroupDeleted, error) {
	row := e.Group(c.Ref)
	if row == nil {
		return &command.GroupDeleted{}, nil
	}
	if !row.Deleting {
		return nil, apply.Fail(gallery.ErrConflict, c.Ref.String(), "the resource group is not being deleted")
	}
	return sweepGroup(e, row), nil
}

// sweepGroup deletes up to command.MaxGroupSweep rows from a resource group, and the group itself once it is empty.
func sweepGroup(e *apply.Entry, g *gallery.ResourceGroup) *command.GroupDeleted {
	out := &command.GroupDeleted{}
	if !sweepDeployments(e.Tx, g.Ref, out) ||
		!galleries.SweepGroup(e, g.Ref, out) || !snapshots.SweepGroup(e.Tx, g.Ref, out) || !encryption.SweepGroup(e.Tx, g.Ref, out) {
		out.More = true
		return out
	}
	identity.DropAssignments(e.Tx, g.Ref.Scope())
	state.Delete(e.Tx, g)
	apply.SucceedOperations(e.Tx, e.OperationsOfGroup(g.Ref))
	return out
}
