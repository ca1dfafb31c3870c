package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/tagedit"
	"loggia/gallery"
)

const resourcesAPIVersion = "2021-04-01"

// resourceGroup is a resource group as ARM returns it.
type resourceGroup struct {
	ID       string            `json:"id,omitempty"`
	Name     string            `json:"name,omitempty"`
	Location string            `json:"location,omitempty"`
	Tags     map[string]string `json:"tags,omitempty"`
}

// resourceGroupCommands manages resource groups.
type resourceGroupCommands struct{ *cli }

func (c resourceGroupCommands) resourceGroupCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "resource-group", Short: "Manage resource groups", Example: "  loggia resource-group list"}
	cmd.AddCommand(c.resourceGroupList(), c.resourceGroupCreate(), c.resourceGroupDelete())
	return cmd
}

func (c resourceGroupCommands) resourceGroupList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the resource groups of a subscription", Args: cobra.NoArgs,
		Example: "  loggia resource-group list --subscription staging"}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		sub, err := cl.SubscriptionID(cmd.Context())
		if err != nil {
			return err
		}
		groups, err := client.ARMList[resourceGroup](cmd.Context(), cl,
			client.ARMRequest{Path: sub.Scope() + "/resourceGroups", APIVersion: resourcesAPIVersion})
		if err != nil {
			return err
		}
		return c.print(groups, resourceGroupTable(groups...))
	})
	return cmd
}

func (c resourceGroupCommands) resourceGroupCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create GROUP", Short: "Create a resource group, or change the given settings of one",
		Args: cobra.ExactArgs(1), Example: "  loggia resource-group create images --tag team=platform"}
	var group resourceGroup
	cmd.Flags().StringVar(&group.Location, "location", "", "region (default: the region of the node)")
	addTagFlags(cmd)
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		id, err := resourceGroupID(ctx, cl, args[0])
		if err != nil {
			return err
		}
		edit, err := tagEdit(cmd)
		if err != nil {
			return err
		}
		me, err := cl.Me(ctx)
		if err != nil {
			return err
		}
		var made resourceGroup
		request := client.ARMRequest{Method: http.MethodPut, Path: id, APIVersion: resourcesAPIVersion,
			Body: resourceGroup{Location: cmp.Or(group.Location, me.Region), Tags: edit.Apply(nil)},
			If:   client.Precondition{OnlyNew: true}}
		if _, err = cl.ARM(ctx, request, &made); errors.Is(err, gallery.ErrPrecondition) {
			made, err = patchResourceGroup(ctx, cl, id, group.Location, edit)
		}
		if err != nil {
			return err
		}
		return c.print(made, resourceGroupTable(made))
	})
	return cmd
}

func patchResourceGroup(ctx context.Context, cl *client.Client, id, location string, edit tagedit.Edit) (out resourceGroup, err error) {
	request := client.ARMRequest{Path: id, APIVersion: resourcesAPIVersion}
	err = edit.Write("", func() (map[string]string, string, error) {
		var current resourceGroup
		response, err := cl.ARM(ctx, request, &current)
		return current.Tags, response.ETag, err
	}, func(tags *map[string]string, ifMatch string) error {
		patch := request
		patch.Method, patch.If.IfMatch = http.MethodPatch, ifMatch
		patch.Body = struct {
			Location string             `json:"location,omitempty"`
			Tags     *map[string]string `json:"tags,omitempty"`
		}{location, tags}
		_, err := cl.ARM(ctx, patch, &out)
		return err
	})
	return out, err
}

func (c resourceGroupCommands) resourceGroupDelete() *cobra.Command {
	cmd := &cobra.Command{Use: "delete GROUP", Short: "Delete a resource group", Args: cobra.ExactArgs(1),
		Example: "  loggia resource-group delete scratch --recursive"}
	recursive := cmd.Flags().Bool("recursive", false, "also delete all galleries, versions and snapshots in it")
	dryRun := cmd.Flags().Bool("dry-run", false, purgePreviewHelp)
	addYesFlag(cmd)
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		id, err := resourceGroupID(ctx, cl, args[0])
		if err != nil {
			return err
		}
		if !*recursive {
			var page v1.List[struct{ Name string }]
			if _, err := cl.ARM(ctx, client.ARMRequest{Path: id + "/resources", APIVersion: resourcesAPIVersion}, &page); err != nil {
				return err
			}
			if len(page.Value) > 0 {
				return &gallery.Error{Kind: gallery.ErrInUse, Resource: args[0], Message: fmt.Sprintf(
					"the resource group contains %q; use --recursive to delete everything in it", page.Value[0].Name)}
			}
		}
		if *dryRun {
			deleted, err := softDeletedIn(ctx, cl, id, id)
			if err != nil {
				return err
			}
			return c.printPurges(deleted, "the deletion would purge these soft-deleted versions, or fail while soft delete is on")
		}
		question := "Permanently delete resource group " + args[0]
		if *recursive {
			question += " with all its galleries, versions, snapshots and encryption sets"
		}
		if err := c.confirm(cmd, question+"?"); err != nil {
			return err
		}
		started, err := cl.ARM(ctx, client.ARMRequest{Method: http.MethodDelete, Path: id, APIVersion: resourcesAPIVersion}, nil)
		if err != nil {
			return err
		}
		if err := cl.WaitARM(ctx, started); err != nil {
			return err
		}
		c.report("Deleted resource group " + args[0] + ".")
		return nil
	})
	return cmd
}

func resourceGroupTable(groups ...resourceGroup) table {
	t := table{head: []string{"GROUP", "LOCATION", "TAGS", "ID"}}
	for _, g := range groups {
		t.add(g.Name, g.Location, display.Dash(strings.Join(tagLines(g.Tags), ",")), g.ID)
	}
	return t
}
