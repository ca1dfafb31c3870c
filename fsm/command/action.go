package command

import (
	"strings"

	"loggia/gallery"
)

// UserCommand is a command that a user can request, as opposed to a node's report or the leader's housekeeping.
// Apply admits and records it by its Action.
type UserCommand interface {
	Command
	// Action names the command's target and verb. It must not panic on a body that fails Check.
	Action(Resolver) Action
}

// Resolver supplies the resource group, which references to galleries, definitions and versions omit.
type Resolver interface {
	Gallery(gallery.GalleryRef) *gallery.Gallery
}

// Verb is the last part of an Azure operation name: write, delete or NAME/action.
type Verb string

// The verbs that all resource types have.
const (
	VerbWrite  Verb = "write"
	VerbDelete Verb = "delete"
)

// Target is the resource that a command acts on. It need not exist.
type Target struct {
	Type string // for example Microsoft.Compute/galleries/images
	// ID is the resource id. Normalize it with gallery.FoldScope before comparing. Resources outside subscriptions have
	// the id /providers/TYPE/NAME.
	ID string
}

// Action says what a user command does, and to what. It is derived from the body and is not part of the log.
type Action struct {
	Target
	Verb Verb
}

// Name returns the Azure operation name, for example Microsoft.Compute/galleries/write.
func (a Action) Name() string { return a.Type + "/" + string(a.Verb) }

// Group returns the resource group that contains the target, or that the target is.
func (t Target) Group() (gallery.GroupRef, bool) {
	parts := strings.SplitN(gallery.FoldScope(t.ID), "/", 6)
	if len(parts) < 5 || parts[1] != "subscriptions" || parts[3] != "resourcegroups" {
		return gallery.GroupRef{}, false
	}
	return gallery.GroupRef{Subscription: gallery.SubscriptionID(parts[2]), Group: gallery.GroupName(parts[4])}, true
}

func (t Target) write() Action             { return Action{t, VerbWrite} }
func (t Target) delete() Action            { return Action{t, VerbDelete} }
func (t Target) action(name string) Action { return Action{t, Verb(name + "/action")} }

func (t Target) child(kind, name string) Target {
	return Target{t.Type + "/" + kind, t.ID + "/" + kind + "/" + name}
}

// targetIn names a resource of a provider within a scope.
func targetIn[Name ~string](scope, resourceType string, name Name) Target {
	return Target{resourceType, strings.TrimSuffix(scope, "/") + "/providers/" + resourceType + "/" + string(name)}
}

func clusterTarget[Name ~string](kind string, name Name) Target {
	return targetIn(gallery.RootScope, "Loggia.Cluster/"+kind, name)
}

func identityTarget[Name ~string](kind string, name Name) Target {
	return targetIn(gallery.RootScope, "Loggia.Identity/"+kind, name)
}

func subscriptionTarget(id gallery.SubscriptionID) Target {
	return Target{"Loggia.Identity/subscriptions", id.Scope()}
}

func groupTarget(ref gallery.GroupRef) Target {
	return Target{"Microsoft.Resources/subscriptions/resourceGroups", ref.Scope()}
}

// galleryTarget uses the group of the stored gallery, so that a command cannot evade a rule by naming another one.
// groupIfNew applies only if there is no such gallery.
func galleryTarget(r Resolver, ref gallery.GalleryRef, groupIfNew string) Target {
	g := r.Gallery(ref)
	if g == nil {
		g = &gallery.Gallery{Ref: ref, ResourceGroup: groupIfNew}
	}
	return Target{"Microsoft.Compute/galleries", g.Scope()}
}

func imageTarget(r Resolver, ref gallery.ImageRef) Target {
	kind := "images"
	if ref.Kind == gallery.ArtifactApplication {
		kind = "applications"
	}
	return galleryTarget(r, ref.GalleryRef, gallery.DefaultGroup).child(kind, string(ref.Image))
}

func versionTarget(r Resolver, ref gallery.VersionRef) Target {
	return imageTarget(r, ref.ImageRef).child("versions", ref.Version.String())
}

func snapshotTarget(ref gallery.SnapshotRef) Target {
	return targetIn(ref.GroupRef.Scope(), ref.Kind.Type(), ref.Name)
}

func roleTarget(id gallery.RoleID) Target {
	return targetIn(gallery.RootScope, "Microsoft.Authorization/roleDefinitions", id)
}

func assignmentTarget(scope string, id gallery.AssignmentID) Target {
	return targetIn(scope, "Microsoft.Authorization/roleAssignments", id)
}
