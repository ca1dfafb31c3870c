package gallerycmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/removal"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

// deleteOptions are the flags of the commands that delete a gallery or a definition.
type deleteOptions struct{ recursive, dryRun bool }

func (o *deleteOptions) add(cmd *cobra.Command, contents string) {
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "also delete "+contents)
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, output.DryRunHelp)
	output.AddYesFlag(cmd)
}

func galleryDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "delete GALLERY", Short: "Delete a gallery", Args: cobra.ExactArgs(1)}
	var o deleteOptions
	o.add(cmd, "its images and applications, with their versions")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		return deleteTree(env.UI, cmd, cl, removal.Plan{Gallery: args[0]}, o)
	})
	return cmd
}

// DefinitionDelete returns the delete command of the parent command "image" or "app".
func DefinitionDelete(env *cli.Env, use, short string, parse func(arg string, parts int) ([]string, error)) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1)}
	var o deleteOptions
	o.add(cmd, "its versions")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := parse(args[0], 2)
		if err != nil {
			return err
		}
		if !o.dryRun || o.recursive {
			return deleteTree(env.UI, cmd, cl, removal.Plan{Gallery: n[0], Image: n[1]}, o)
		}
		if err := printDryRun(cmd.Context(), env.UI, cl, []client.Deletion{{Gallery: n[0], Image: n[1]}}); err != nil {
			return err
		}
		deleted, err := cl.DeletedVersions(cmd.Context(), n[0], n[1])
		if err != nil {
			return err
		}
		return printPurges(env.UI, deleted.Value)
	})
	return cmd
}

// deleteTree deletes what the plan names. A plain deletion by a script reads nothing, and so needs no right to read.
func deleteTree(ui *output.Printer, cmd *cobra.Command, cl *client.Client, plan removal.Plan, o deleteOptions) (err error) {
	ctx := cmd.Context()
	if needed := o.recursive || o.dryRun; needed || ui.Prompts(cmd) {
		plan, err = removal.Read(ctx, cl, plan.Gallery, plan.Image)
		if err != nil && (needed || !errors.Is(err, gallery.ErrForbidden)) {
			return err
		}
		if !o.recursive && !plan.Empty() {
			return &gallery.Error{
				Kind:     gallery.ErrInUse,
				Resource: plan.Name(),
				Message:  "it has " + planContents(plan) + recursiveHint,
			}
		}
		if err := plan.Check(time.Now()); err != nil {
			return err
		}
	}

	if o.dryRun {
		deletions, err := plan.Deletions(ctx, cl)
		if err == nil {
			err = printDryRun(ctx, ui, cl, deletions)
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(ui.Err, "this would delete %s\n", describePlan(plan))
		return ui.Print(plan, planTable(plan))
	}

	output.PrintWarnings(ui.Err, plan.Warnings())
	if err := ui.Confirm(cmd, "Permanently delete "+describePlan(plan)+"?"); err != nil {
		return err
	}

	done := progress.Waiting(ui.Err, "deleting")
	err = plan.Run(ctx, cl)
	done()
	if errors.Is(err, gallery.ErrInUse) && !o.recursive {
		if current, _ := removal.Read(ctx, cl, plan.Gallery, plan.Image); !current.Empty() {
			return fmt.Errorf("%w%s", err, recursiveHint)
		}
	}
	if err != nil {
		return err
	}

	ui.Report("Deleted " + describePlan(plan) + ".")
	return nil
}

// printDryRun prints what a sequence of deletions would do, or returns the error at which it would stop.
func printDryRun(ctx context.Context, ui *output.Printer, cl *client.Client, deletions []client.Deletion) error {
	if len(deletions) > v1.MaxDryRunRequests {
		ui.PrintDryRun(v1.DryRun{Warnings: []string{fmt.Sprintf(
			"a dry run checks at most %d deletions, so effects and refusals are missing here", v1.MaxDryRunRequests)}})
		return nil
	}
	result, refused, err := cl.DryRunDeletions(ctx, deletions[0], deletions[1:]...)
	if len(refused) > 0 {
		return ui.PrintDryRunIfAny(v1.DryRun{}, refused[0])
	}
	return ui.PrintDryRunIfAny(result, err)
}

const recursiveHint = "; use --recursive to delete everything in it"

func describePlan(p removal.Plan) string {
	noun := "image "
	if p.Image == "" {
		noun = "gallery "
	} else if strings.HasPrefix(p.Image, "@") {
		noun = "application "
	}
	if contents := planContents(p); contents != "" {
		return noun + p.Name() + " with " + contents
	}
	return noun + p.Name()
}

// planContents returns a text such as "2 images, 5 versions".
func planContents(p removal.Plan) string {
	var images, apps int
	for _, d := range p.Definitions {
		switch {
		case p.Image != "":
		case strings.HasPrefix(d.Name, "@"):
			apps++
		default:
			images++
		}
	}
	var parts []string
	count := func(n int, noun string) {
		if n == 1 {
			parts = append(parts, "1 "+noun)
		} else if n > 1 {
			parts = append(parts, fmt.Sprintf("%d %ss", n, noun))
		}
	}
	live, softDeleted := p.Count()
	count(images, "image")
	count(apps, "application")
	count(live, "version")
	count(softDeleted, "soft-deleted version")
	return strings.Join(parts, ", ")
}

func planTable(p removal.Plan) (t output.Table) {
	for _, d := range p.Definitions {
		for _, v := range d.Versions {
			t.Add(describe.VersionName(v), describe.StateWithOutage(v.State, v.Outage), printable.Dash(describe.ChannelText(v)))
		}
		for _, v := range d.SoftDeleted {
			t.Add(arm.ShortResource(v.ID), "soft-deleted", "-")
		}
	}
	if len(t.Rows) > 0 {
		t.Head = []string{"VERSION", "STATE", "CHANNELS"}
	}
	return t
}

const purgePreviewHelp = "list the soft-deleted versions that this would purge, and change nothing"

// listUnprotected lists the soft-deleted versions that a change of a gallery would no longer protect.
func listUnprotected(ctx context.Context, ui *output.Printer, cl *client.Client, name string, p v1.GalleryPatch) error {
	g, err := cl.Gallery(ctx, name)
	if err != nil {
		return err
	}
	if g.SoftDelete == nil || !*g.SoftDelete || p.SoftDelete == nil || *p.SoftDelete {
		return printPurges(ui, nil)
	}
	group, _, _ := strings.Cut(g.ID, "/providers/")
	deleted, err := softDeletedIn(ctx, cl, group, g.ID)
	if err != nil {
		return err
	}
	return printPurges(ui, deleted)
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

	resources, err := client.ARMList[resource](ctx, cl, client.ARMRequest{Path: group + "/resources", APIVersion: arm.ResourcesAPIVersion})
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
			all = append(all, v1.DeletedVersion{
				Name:    d.Name,
				ID:      d.Properties.ResourceArmID,
				Deleted: d.Properties.SoftDeletedTime,
				Expires: d.Properties.HardDeletionTargetTime,
			})
		}
	}
	return all, nil
}

func printPurges(ui *output.Printer, deleted []v1.DeletedVersion) error {
	var t output.Table
	for _, d := range deleted {
		t.Head = []string{"VERSION", "DELETED", "RESTORABLE UNTIL"}
		t.Add(arm.ShortResource(d.ID), printable.Time(d.Deleted), printable.Time(d.Expires))
	}
	return ui.Print(append([]v1.DeletedVersion{}, deleted...), t)
}
