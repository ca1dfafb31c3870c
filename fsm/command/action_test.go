package command

import (
	"slices"
	"strings"
	"testing"

	"loggia/gallery"
)

// internalKinds bypass admission: node reports, housekeeping, and uploads, which change no resource until a put uses them.
var internalKinds = []string{
	"cluster.init", "cluster.setVersion", "cluster.setGeneration", "node.report",
	"store.put", "store.setState", "store.served", "dataKey.report", "deployment.stage", "deployment.report",
	"upload.", "download.report", "activity.", "replica.", "upkeep.", "operations.expire", "group.sweep",
	"repository.compact", "repository.condemn", "repository.sweep", "repository.swept",
	"repository.claim", "repository.release", "repository.checked", "repository.doubt",
	"feed.digests", "host.reports",
	"mirror.report", "snapshot.complete", "snapshot.fail", "version.imported", "version.importFailed",
}

type oneGallery struct{ stored *gallery.Gallery }

func (o oneGallery) Gallery(gallery.GalleryRef) *gallery.Gallery { return o.stored }

func TestEveryKindIsAUserCommandOrInternal(t *testing.T) {
	for _, d := range Defs() {
		c, user := d.body().(UserCommand)
		if user == slices.ContainsFunc(internalKinds, func(prefix string) bool { return strings.HasPrefix(d.Name, prefix) }) {
			t.Errorf("%s must either have an Action method or be listed in internalKinds", d.Name)
		}
		if !user {
			continue
		}
		if a := c.Action(oneGallery{}); a.Type == "" || a.Verb == "" || !strings.HasPrefix(a.ID, "/") {
			t.Errorf("%s: incomplete action %+v", d.Name, a)
		}
	}
}

func TestActionsUseAzureNamesAndTheStoredGroup(t *testing.T) {
	ref := gallery.GalleryRef{Subscription: "s", Gallery: "g"}
	stored := oneGallery{&gallery.Gallery{Ref: ref, ResourceGroup: "Prod"}}
	app := gallery.ImageRef{GalleryRef: ref, Image: "agent", Kind: gallery.ArtifactApplication}
	const id = "/subscriptions/s/resourceGroups/Prod/providers/Microsoft.Compute/galleries/g"
	for _, c := range []struct {
		command  UserCommand
		name, id string
		group    gallery.GroupName
	}{
		{&GalleryPut{Gallery: gallery.Gallery{Ref: ref, ResourceGroup: "other"}}, "Microsoft.Compute/galleries/write", id, "prod"},
		{&VersionDelete{Ref: gallery.VersionRef{ImageRef: app, Version: gallery.Version{Major: 1}}},
			"Microsoft.Compute/galleries/applications/versions/delete", id + "/applications/agent/versions/1.0.0", "prod"},
		{&AssignmentDelete{Scope: "/", ID: "x"},
			"Microsoft.Authorization/roleAssignments/delete", "/providers/Microsoft.Authorization/roleAssignments/x", ""},
	} {
		a := c.command.Action(stored)
		if group, _ := a.Group(); a.Name() != c.name || a.ID != c.id || group.Group != c.group {
			t.Errorf("%s: got %s on %s in %q, want %s on %s in %q", c.command.Kind(), a.Name(), a.ID, group.Group, c.name, c.id, c.group)
		}
	}
}
