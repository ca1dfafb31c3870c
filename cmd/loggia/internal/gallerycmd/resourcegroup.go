package gallerycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/gallery"
	"loggia/internal/printable"
)

func ResourceGroup(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "resource-group", Short: "Manage resource groups", Example: "  loggia resource-group list"}
	cmd.AddCommand(resourceGroupList(env), resourceGroupCreate(env), resourceGroupDelete(env))
	return cmd
}

func resourceGroupList(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the resource groups of a subscription",
		Args:    cobra.NoArgs,
		Example: "  loggia resource-group list --subscription staging",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		sub, err := cl.SubscriptionID(cmd.Context())
		if err != nil {
			return err
		}
		groups, err := client.ARMList[arm.ResourceGroup](cmd.Context(), cl,
			client.ARMRequest{Path: sub.Scope() + "/resourceGroups", APIVersion: arm.ResourcesAPIVersion})
		return output.PrintAll(env.UI, resourceGroupTable, groups, err)
	})
	return cmd
}

func resourceGroupCreate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create GROUP",
		Short:   "Create a resource group, or change the given settings of one",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia resource-group create images --tag team=platform",
	}

	var group arm.ResourceGroup
	cmd.Flags().StringVar(&group.Location, "location", "", "region (default: the region of the node)")
	input.AddTagFlags(cmd)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		id, err := arm.ResourceGroupID(ctx, cl, args[0])
		if err != nil {
			return err
		}
		edit, err := input.TagEdit(cmd)
		if err != nil {
			return err
		}
		me, err := cl.Me(ctx)
		if err != nil {
			return err
		}

		var made arm.ResourceGroup
		request := client.ARMRequest{
			Method:     http.MethodPut,
			Path:       id,
			APIVersion: arm.ResourcesAPIVersion,
			Body:       arm.ResourceGroup{Location: cmp.Or(group.Location, cl.AwayFrom(), me.Region), Tags: edit.Apply(nil)},
			If:         client.Precondition{OnlyNew: true},
		}
		if _, err = cl.ARM(ctx, request, &made); errors.Is(err, gallery.ErrPrecondition) {
			made, err = patchResourceGroup(ctx, cl, id, group.Location, edit)
		}
		return output.PrintOne(env.UI, resourceGroupTable, made, err)
	})
	return cmd
}

func patchResourceGroup(ctx context.Context, cl *client.Client, id, location string,
	edit input.TagChange) (out arm.ResourceGroup, err error) {
	request := client.ARMRequest{Path: id, APIVersion: arm.ResourcesAPIVersion}
	err = edit.Write("", func() (map[string]string, string, error) {
		var current arm.ResourceGroup
		response, err := cl.ARM(ctx, request, &current)
		return current.Tags, response.ETag, err
	}, func(tags *map[string]string, ifMatch string) error {
		patch := request
		patch.Method = http.MethodPatch
		patch.If.IfMatch = ifMatch
		patch.Body = struct {
			Location string             `json:"location,omitempty"`
			Tags     *map[string]string `json:"tags,omitempty"`
		}{location, tags}
		_, err := cl.ARM(ctx, patch, &out)
		return err
	})
	return out, err
}

func resourceGroupDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete GROUP",
		Short:   "Delete a resource group",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia resource-group delete scratch --recursive",
	}
	recursive := cmd.Flags().Bool("recursive", false, "also delete all galleries, versions and snapshots in it")
	dryRun := cmd.Flags().Bool("dry-run", false, purgePreviewHelp)
	output.AddYesFlag(cmd)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		id, err := arm.ResourceGroupID(ctx, cl, args[0])
		if err != nil {
			return err
		}

		group := client.ARMRequest{Path: id, APIVersion: arm.ResourcesAPIVersion}
		if !*recursive {
			var page v1.List[struct{ Name string }]
			if _, err := cl.ARM(ctx, client.ARMRequest{Path: id + "/resources", APIVersion: arm.ResourcesAPIVersion}, &page); err != nil {
				return err
			}
			if len(page.Value) > 0 {
				return &gallery.Error{
					Kind:     gallery.ErrInUse,
					Resource: args[0],
					Message: fmt.Sprintf(
						"the resource group contains %q; use --recursive to delete everything in it", page.Value[0].Name),
				}
			}
		} else if _, err := cl.ARM(ctx, group, nil); err != nil && !errors.Is(err, gallery.ErrForbidden) {
			return err // a repeated deletion cannot tell that the group never existed
		}

		if *dryRun {
			deleted, err := softDeletedIn(ctx, cl, id, id)
			if err != nil {
				return err
			}
			effect := "the deletion would purge these soft-deleted versions, or fail while soft delete is on"
			if len(deleted) == 0 {
				effect = "no soft-deleted version is affected"
			}
			env.UI.PrintDryRun(v1.DryRun{Effects: []string{effect}})
			return printPurges(env.UI, deleted)
		}

		question := "Permanently delete resource group " + args[0]
		if *recursive {
			question += " with all its galleries, versions, snapshots and encryption sets"
		}
		if err := env.UI.Confirm(cmd, question+"?"); err != nil {
			return err
		}

		group.Method = http.MethodDelete
		if !*recursive { // another job may have put something into it since it was listed
			group.Query = url.Values{v1.OnlyEmptyParam: {"true"}}
		}
		started, err := cl.ARM(ctx, group, nil)
		if err != nil {
			return err
		}
		if err := cl.WaitARM(ctx, started); err != nil {
			return err
		}
		env.UI.Report("Deleted resource group " + args[0] + ".")
		return nil
	})
	return cmd
}

func resourceGroupTable(groups ...arm.ResourceGroup) output.Table {
	t := output.Table{Head: []string{"GROUP", "LOCATION", "TAGS", "ID"}}
	for _, g := range groups {
		t.Add(g.Name, g.Location, printable.Dash(strings.Join(describe.TagLines(g.Tags), ",")), g.ID)
	}
	return t
}
