package access

import (
	"cmp"
	"fmt"
	"strings"

	"loggia/api/authz"
	"loggia/api/azure/armid"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// Names converts the names in /v1 routes to canonical ids. It uses the default subscription unless In selects another.
type Names struct {
	State func() View
	scope resource.Scope
}

var _ authz.Names = Names{}

// SubscriptionScope is the canonical id of a subscription.
func SubscriptionScope(id gallery.SubscriptionID) string { return "/subscriptions/" + string(id) }

// GroupScope is the canonical id of a resource group.
func GroupScope(id gallery.SubscriptionID, group string) string {
	return SubscriptionScope(id) + "/resourceGroups/" + group
}

// Subscription implements authz.Names.
func (n Names) Subscription() string {
	if c := n.State().Cluster(); c != nil {
		return SubscriptionScope(cmp.Or(n.scope.Subscription, c.Subscription))
	}
	return "/subscriptions/none"
}

// Gallery implements authz.Names. A gallery that does not exist gets the id that it would have in the request's group.
func (n Names) Gallery(g string) string {
	v := n.State()
	if name, shared := gallery.ParseSharedName(g); shared {
		if row := v.SharedGallery(name); row != nil {
			return row.Scope() // so that consumers' downloads are in the publisher's activity log
		}
	}
	c := v.Cluster()
	if c == nil {
		return "/subscriptions/none/galleries/" + g
	}
	sub := cmp.Or(n.scope.Subscription, c.Subscription)
	group := cmp.Or(string(n.scope.Group), gallery.DefaultGroup)
	if row := v.Gallery(gallery.GalleryRef{Subscription: sub, Gallery: gallery.GalleryName(g)}); row != nil {
		group = row.ResourceGroup
	}
	return GroupScope(sub, group) + "/providers/Microsoft.Compute/galleries/" + g
}

// Image implements authz.Names.
func (n Names) Image(g, i string) string {
	if app, ok := strings.CutPrefix(i, "@"); ok { // as gallery.ImageRef writes applications
		return n.Gallery(g) + "/applications/" + app
	}
	return n.Gallery(g) + "/images/" + i
}

// Version implements authz.Names.
func (n Names) Version(g, i, v string) string { return n.Image(g, i) + "/versions/" + v }

// Upload implements authz.Names.
func (n Names) Upload(id string) authz.Target {
	target := ""
	if row := n.State().Upload(gallery.UploadID(id)); row != nil {
		target = row.Target
	}
	t, _, _ := n.Wanted(target) // the stored target was validated when the upload was opened
	return t
}

// writes maps each resource type to the action that is needed to upload a disk for it.
var writes = map[string]string{
	"Microsoft.Compute/galleries/images/versions":       "Microsoft.Compute/galleries/images/versions/write",
	"Microsoft.Compute/galleries/applications/versions": "Microsoft.Compute/galleries/applications/versions/write",
	"Microsoft.Compute/snapshots":                       "Microsoft.Compute/snapshots/write",
	"Microsoft.Compute/disks":                           "Microsoft.Compute/disks/write",
	"Microsoft.Compute/images":                          "Microsoft.Compute/images/write",
}

// anyWrite is the action that an upload without a target needs.
const anyWrite = "Microsoft.Compute/galleries/images/versions/write"

// Wanted returns the permission that an upload for target needs, and the tenant that will own the disk. target is a
// canonical id. If it is empty, the scope is the default group of the default subscription.
func (n Names) Wanted(target string) (authz.Target, gallery.TenantID, error) {
	v := n.State()
	c := v.Cluster()
	if c == nil {
		return authz.Target{Scope: rbac.Root, Action: anyWrite}, "", &gallery.Error{Kind: gallery.ErrUnavailable,
			Message: "the cluster is not bootstrapped yet"}
	}
	if target == "" {
		return authz.Target{Scope: GroupScope(c.Subscription, string(gallery.DefaultGroup)), Action: anyWrite}, c.Tenant, nil
	}
	id, err := armid.ParseID(target)
	action := writes[id.Type()]
	tenant, there := subscriptionTenant(v, id.Subscription())
	if err != nil || id.Collection() || id.Extension() || action == "" || !there || id.Group() == "" {
		return authz.Target{Scope: rbac.Root, Action: anyWrite}, "", &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Op:      "open upload",
			Field:   "target",
			Message: fmt.Sprintf("%q: must be the id of an image version, an application version or a snapshot", clipped(target)),
		}
	}
	t := authz.Target{Scope: id.String(), Action: action}
	if action == anyWrite { // an image version
		t.Or = rbac.ActionCreateVersion
	}
	return t, tenant, nil
}

func clipped(s string) string {
	if len(s) > 100 {
		return s[:100] + "..."
	}
	return s
}
