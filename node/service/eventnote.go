package service

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/printable"
)

// eventNote says in names what a command does, where the operation and the resource id of its event do not. v is the state
// before the command. Names are quoted, and the id follows a name that need not be unique. The note has no secrets, and is
// empty for a command that needs none.
func eventNote(v *state.View, c command.Command) string {
	return cmp.Or(identityNote(v, c), accessNote(v, c), hostNote(v, c), clusterNote(v, c), settingNote(v, c))
}

func identityNote(v *state.View, c command.Command) string {
	principal := func(id gallery.PrincipalID) string { return describePrincipal(v.Principal(id), id) }
	switch c := c.(type) {
	case *command.PrincipalPut:
		return either(v.Principal(c.Principal.ID) == nil, "create: ", "edit: ") + describePrincipal(&c.Principal, "")
	case *command.ACLBootstrap:
		return describePrincipal(&c.Principal, "")
	case *command.PrincipalSetDisabled:
		return either(c.Disabled, "disable: ", "enable: ") + principal(c.ID)
	case *command.PrincipalSetMember:
		return principal(c.ID) + either(c.Member, " joins ", " leaves ") + principalOfTenant(v, tenantOf(v.Principal(c.ID)), c.Group)
	case *command.PrincipalDelete:
		return principal(c.ID)
	case *command.PrincipalAddSecret:
		return principal(c.ID)
	case *command.PrincipalRemoveSecret:
		return principal(c.ID)
	case *command.FederatedPut:
		return principal(c.Credential.Principal)
	case *command.FederatedDelete:
		return principal(c.Principal)
	case *command.IssuerPut:
		return putNote(v.Issuer(c.Issuer.ID), "issuer", c.Issuer.Name)
	case *command.IssuerDelete:
		if row := v.Issuer(c.ID); row != nil {
			return fmt.Sprintf("issuer %q", row.Name)
		}
	case *command.TenantPut:
		return putNote(v.Tenant(c.Tenant.ID), "tenant", c.Tenant.Name)
	case *command.SubscriptionPut:
		return putNote(v.Subscription(c.Subscription.ID), "subscription", c.Subscription.Name)
	case *command.SubscriptionDelete:
		return describeSubscription(v, c.ID)
	}
	return ""
}

func either(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

func putNote[T any](old *T, noun, name string) string {
	return either(old == nil, "create: ", "edit: ") + noun + " " + strconv.Quote(name)
}

func tenantOf(p *gallery.Principal) gallery.TenantID {
	if p == nil {
		return ""
	}
	return p.Tenant
}

// describePrincipal names a principal, or gives its id if p is nil.
func describePrincipal(p *gallery.Principal, id gallery.PrincipalID) string {
	if p == nil {
		return "principal " + string(id)
	}
	return either(p.Kind == gallery.KindGroup, "group ", "principal ") + strconv.Quote(cmp.Or(p.UserName, p.Name))
}

// principalOfTenant gives the name and the id of a principal. A request can have any id, so the name of another tenant's
// principal is left out (S2).
func principalOfTenant(v *state.View, tenant gallery.TenantID, id gallery.PrincipalID) string {
	if p := v.Principal(id); p != nil && p.Tenant == tenant {
		return fmt.Sprintf("%s (%s)", describePrincipal(p, id), id)
	}
	return describePrincipal(nil, id)
}

func describeSubscription(v *state.View, id gallery.SubscriptionID) string {
	if row := v.Subscription(id); row != nil {
		return fmt.Sprintf("subscription %q", row.Name)
	}
	return ""
}

func accessNote(v *state.View, c command.Command) string {
	switch c := c.(type) {
	case *command.RolePut:
		return putNote(v.Role(c.Role.ID), "role", c.Role.Name)
	case *command.RoleDelete:
		if row := v.Role(c.ID); row != nil {
			return fmt.Sprintf("role %q", row.Name)
		}
	case *command.AssignmentPut:
		return describeAssignment(v, &c.Assignment)
	case *command.AssignmentDelete:
		if row := v.Assignment(c.Scope, c.ID); row != nil {
			return describeAssignment(v, row)
		}
	}
	return ""
}

func describeAssignment(v *state.View, a *gallery.RoleAssignment) string {
	role := string(a.Role)
	if builtIn, ok := rbac.BuiltInByID(role); ok {
		role = fmt.Sprintf("%q (%s)", builtIn.Name, role)
	} else if custom := v.Role(a.Role); custom != nil && custom.Tenant == a.Tenant {
		role = fmt.Sprintf("%q (%s)", custom.Name, role)
	}
	return fmt.Sprintf("role %s, %s, scope %s", role, principalOfTenant(v, a.Tenant, a.Principal), describeScope(v, a.Scope))
}

// describeScope shortens a resource id to its name. Galleries and their contents need no noun.
func describeScope(v *state.View, scope string) string {
	switch noun, name := gallery.ScopeName(scope); noun {
	case "subscription":
		return cmp.Or(describeSubscription(v, gallery.SubscriptionID(strings.ToLower(name))), scope)
	case "gallery", "image", "application", "version", "channel":
		return name
	}
	return gallery.DescribeScope(scope)
}

func hostNote(v *state.View, c command.Command) string {
	switch c := c.(type) {
	case *command.HostPut:
		if old := v.Host(c.Host.Ref); old != nil && old.ID == c.Host.ID {
			return strings.TrimSuffix("edit: "+hostChanges(old, &c.Host), ": ")
		}
		return "create: " + hostChanges(&gallery.Host{}, &c.Host)
	case *command.HostJoin:
		if t := v.HostJoinToken(c.Token); t != nil && t.Subscription == c.Ref.Subscription {
			return "create: " + hostChanges(&gallery.Host{}, t.Host(c.Ref.Name, c.ID, c.Credential))
		}
	case *command.HostJoinTokenDelete:
		if t := v.HostJoinToken(c.ID); t != nil && t.Subscription == c.Subscription {
			return fmt.Sprint("scope ", t.Scope)
		}
	}
	return ""
}

// hostChanges lists the settings that differ. Labels have their values, because those choose a host's wave in a rollout.
func hostChanges(old, now *gallery.Host) string {
	var changes []string
	if scope := fmt.Sprint(now.Scope); scope != fmt.Sprint(old.Scope) {
		changes = append(changes, "scope "+scope)
	}
	for _, key := range slices.Sorted(maps.Keys(now.Labels)) {
		if value, had := old.Labels[key]; !had || value != now.Labels[key] {
			changes = append(changes, fmt.Sprintf("label %s=%q", key, now.Labels[key]))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(old.Labels)) {
		if _, has := now.Labels[key]; !has {
			changes = append(changes, "label "+key+" removed")
		}
	}
	if now.Region != old.Region {
		changes = append(changes, "region "+cmp.Or(string(now.Region), "removed"))
	}
	if !slices.Equal(now.Addresses, old.Addresses) {
		changes = append(changes, "addresses")
	}
	return strings.Join(changes, ", ")
}

func clusterNote(v *state.View, c command.Command) string {
	switch c := c.(type) {
	case *command.LimitPut:
		return joinDetails(describeNode(v.Node(cmp.Or(c.Limit.Key.FromNode, c.Limit.Key.ToNode))), "rate "+c.Limit.Rate.String())
	case *command.LimitRemove:
		return describeNode(v.Node(cmp.Or(c.Key.FromNode, c.Key.ToNode)))
	case *command.QuotaPut:
		return joinDetails(describeSubscription(v, c.Quota.Key.Subscription), fmt.Sprint("limit ", c.Quota.Limit))
	case *command.QuotaRemove:
		return describeSubscription(v, c.Key.Subscription)
	case *command.RegionAccessPut:
		return describeSubscription(v, c.Access.Subscription)
	case *command.DistancePut:
		return fmt.Sprint("cost ", c.Distance.Distance)
	case *command.NodeJoin:
		return describeNode(&c.Node)
	case *command.NodeUpdate:
		return joinDetails(describeNode(&c.Node), "seat "+string(c.Node.Seat))
	case *command.JoinTokenDelete:
		if row := v.JoinToken(c.ID); row != nil {
			return "region " + string(row.Region)
		}
	case *command.NodeRemove:
		return describeNode(v.Node(c.ID))
	case *command.StoreDrain:
		return joinDetails(describeStoreByID(v, c.ID), either(c.Cancel, "drain canceled", "drain"))
	case *command.StoreRemove:
		return joinDetails(describeStoreByID(v, c.ID), either(c.Lost, "lost", ""))
	case *command.RegionDrain:
		return either(c.To == "", "", "to "+string(c.To))
	case *command.TransferPause:
		return printable.List(c.Regions)
	case *command.TransferResume:
		return printable.List(c.Regions)
	case *command.ClusterSetCollection:
		return either(c.Off, "off", "on")
	case *command.RepositoryAsk:
		return joinDetails(either(c.DryRun, "dry run", ""), describeStoreByID(v, c.Store))
	}
	return ""
}

// settingNote describes changes of locks, mirrors, encryption sets and exports.
func settingNote(v *state.View, c command.Command) string {
	switch c := c.(type) {
	case *command.LockDelete:
		if row := v.Lock(c.Scope, c.Name); row != nil {
			return string(row.Level)
		}
	case *command.MirrorPut:
		return either(v.Mirror(c.Mirror.Image) == nil, "create", "edit")
	case *command.EncryptionSetPut:
		return either(v.EncryptionSet(c.Set.Ref) == nil, "create", "edit")
	case *command.DiagnosticPut:
		return putNote(v.DiagnosticSetting(c.Setting.Scope, c.Setting.Name), "destination", c.Setting.Destination)
	}
	return ""
}

func joinDetails(details ...string) string {
	return strings.Join(slices.DeleteFunc(details, func(text string) bool { return text == "" }), ", ")
}

func describeNode(n *gallery.Node) string {
	if n == nil {
		return ""
	}
	return "node " + printable.Node(n.Address, n.Region)
}

func describeStoreByID(v *state.View, id gallery.StoreID) string {
	if row := v.Store(id); row != nil {
		return fmt.Sprintf("store %s/%s", row.Region, row.Name)
	}
	return ""
}
