package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
)

const purgePreviewHelp = "list the soft-deleted versions that this would purge, and change nothing"

// previewGalleryPatch says what a change of a gallery would do to its soft-deleted versions.
func (c *cli) previewGalleryPatch(ctx context.Context, cl *client.Client, name string, p v1.GalleryPatch) error {
	g, err := cl.Gallery(ctx, name)
	if err != nil {
		return err
	}
	if g.SoftDelete == nil || !*g.SoftDelete || p.SoftDelete == nil || *p.SoftDelete {
		return c.printPurges(nil, "")
	}
	fmt.Fprintln(c.err, "soft delete would be turned off, which needs the purge right: deleted versions would no longer be kept")
	group, _, _ := strings.Cut(g.ID, "/providers/")
	deleted, err := softDeletedIn(ctx, cl, group, g.ID)
	if err != nil {
		return err
	}
	return c.printPurges(deleted, "deleting their definition or resource group would then purge these soft-deleted versions")
}

// softDeletedIn lists the soft-deleted versions below a scope in a resource group. Both are ARM ids.
func softDeletedIn(ctx context.Context, cl *client.Client, group, scope string) (all []v1.DeletedVersion, _ error) {
	type resource struct{ ID, Type string }
	type deleted struct {
		Name       string
		Properties struct {
			ResourceArmID          string
			SoftDeletedTime        time.Time
			HardDeletionTargetTime time.Time
		}
	}
	resources, err := client.ARMList[resource](ctx, cl, client.ARMRequest{Path: group + "/resources", APIVersion: resourcesAPIVersion})
	if err != nil {
		return nil, err
	}
	for _, r := range resources {
		kind, _ := strings.CutPrefix(r.Type, "Microsoft.Compute/galleries/")
		if kind != "images" && kind != "applications" || !strings.HasPrefix(strings.ToLower(r.ID), strings.ToLower(scope)+"/") {
			continue
		}
		at := strings.LastIndex(r.ID, "/"+kind+"/")
		galleryID, name := r.ID[:at], r.ID[at+len(kind)+2:]
		versions, err := client.ARMList[deleted](ctx, cl, client.ARMRequest{APIVersion: "2024-03-03",
			Path: galleryID + "/softDeletedArtifactTypes/" + kind + "/artifacts/" + name + "/versions"})
		if err != nil {
			return nil, err
		}
		for _, d := range versions {
			all = append(all, v1.DeletedVersion{Name: d.Name, ID: d.Properties.ResourceArmID,
				Deleted: d.Properties.SoftDeletedTime, Expires: d.Properties.HardDeletionTargetTime})
		}
	}
	return all, nil
}

func (c *cli) printPurges(deleted []v1.DeletedVersion, effect string) error {
	if len(deleted) == 0 {
		effect = "no soft-deleted version is affected"
	}
	fmt.Fprintf(c.err, "%s\n%s\n", dryRunNotice, effect)
	var t table
	for _, d := range deleted {
		t.head = []string{"VERSION", "DELETED", "RESTORABLE UNTIL"}
		t.add(shortResource(d.ID), display.Time(d.Deleted), display.Time(d.Expires))
	}
	return c.print(append([]v1.DeletedVersion{}, deleted...), t)
}
