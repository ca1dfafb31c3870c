package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/removal"
	"loggia/gallery"
)

// deleteOptions are the flags of the commands that delete a gallery or a definition.
type deleteOptions struct{ recursive, dryRun bool }

func (o *deleteOptions) add(cmd *cobra.Command, contents string) {
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "also delete "+contents)
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "list the versions that this would delete or purge, and change nothing")
	addYesFlag(cmd)
}

func (c *cli) galleryDelete() *cobra.Command {
	cmd := &cobra.Command{Use: "delete GALLERY", Short: "Delete a gallery", Args: cobra.ExactArgs(1)}
	var o deleteOptions
	o.add(cmd, "its images and applications, with their versions")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		return c.deleteTree(cmd, cl, removal.Plan{Gallery: args[0]}, o)
	})
	return cmd
}

// definitionDelete returns the delete command of the parent command "image" or "app".
func (c *cli) definitionDelete(use, short string, parse func(arg string, parts int) ([]string, error)) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1)}
	var o deleteOptions
	o.add(cmd, "its versions")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := parse(args[0], 2)
		if err != nil {
			return err
		}
		if !o.dryRun || o.recursive {
			return c.deleteTree(cmd, cl, removal.Plan{Gallery: n[0], Image: n[1]}, o)
		}
		deleted, err := cl.DeletedVersions(cmd.Context(), n[0], n[1])
		if err != nil {
			return err
		}
		return c.printPurges(deleted.Value, "the deletion would purge these soft-deleted versions, or fail while soft delete is on")
	})
	return cmd
}

// deleteTree deletes what the plan names. A plain deletion by a script reads nothing, and so needs no right to read.
func (c *cli) deleteTree(cmd *cobra.Command, cl *client.Client, plan removal.Plan, o deleteOptions) (err error) {
	ctx := cmd.Context()
	if needed := o.recursive || o.dryRun; needed || c.asks(cmd) {
		plan, err = removal.Read(ctx, cl, plan.Gallery, plan.Image)
		if err != nil && (needed || !errors.Is(err, gallery.ErrForbidden)) {
			return err
		}
		if !o.recursive && !plan.Empty() {
			return &gallery.Error{Kind: gallery.ErrInUse, Resource: plan.Name(),
				Message: "it has " + planContents(plan) + recursiveHint}
		}
		if err := plan.Check(time.Now()); err != nil {
			return err
		}
	}
	if o.dryRun {
		fmt.Fprintf(c.err, "%s\nthis would delete %s\n", dryRunNotice, describePlan(plan))
		return c.print(plan, planTable(plan))
	}
	if err := c.confirm(cmd, "Permanently delete "+describePlan(plan)+"?"); err != nil {
		return err
	}
	if err = plan.Run(ctx, cl); errors.Is(err, gallery.ErrInUse) && !o.recursive {
		if current, _ := removal.Read(ctx, cl, plan.Gallery, plan.Image); !current.Empty() {
			return fmt.Errorf("%w%s", err, recursiveHint)
		}
	}
	if err != nil {
		return err
	}
	c.report("Deleted " + describePlan(plan) + ".")
	return nil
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

func planTable(p removal.Plan) (t table) {
	for _, d := range p.Definitions {
		for _, v := range d.Versions {
			t.add(versionName(v), v.State, display.Dash(channelText(v)))
		}
		for _, v := range d.SoftDeleted {
			t.add(shortResource(v.ID), "soft-deleted", "-")
		}
	}
	if len(t.rows) > 0 {
		t.head = []string{"VERSION", "STATE", "CHANNELS"}
	}
	return t
}

func (c versionCommands) versionDelete() *cobra.Command {
	cmd := &cobra.Command{Use: "delete GALLERY/IMAGE/VERSION", Short: "Delete a version from all regions", Args: cobra.ExactArgs(1)}
	dryRun := cmd.Flags().Bool("dry-run", false, dryRunRemovalHelp)
	ifMatch := cmd.Flags().String("if-match", "", "fail with exit code 5 unless the version has this etag")
	addYesFlag(cmd)
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		n, err := names(args[0], 3)
		if err != nil {
			return err
		}
		if *dryRun {
			return c.dryRunRemoval(cmd, cl, n)
		}
		// A deletion needs neither the right to read nor a node that has this route.
		impact, _ := cl.RemovalImpact(ctx, n[0], n[1], n[2])
		restorable := false
		if isTerminal(c.out, c.err) {
			if restorable, err = isRestorable(ctx, cl, n); err != nil {
				return err
			}
		}
		if !restorable && c.asks(cmd) {
			printWarnings(c.err, impact.Value)
			impact.Value = nil
			if err := c.confirm(cmd, "Permanently delete version "+args[0]+" from all regions?"); err != nil {
				return err
			}
		}
		if err := cl.DeleteVersion(ctx, n[0], n[1], n[2], client.Precondition{IfMatch: *ifMatch}); err != nil {
			return err
		}
		printWarnings(c.err, impact.Value)
		if restorable {
			c.report(fmt.Sprintf("Soft-deleted version %s. To undo this: loggia version restore %[1]s", args[0]))
		} else {
			c.report("Deleted version " + args[0] + ".")
		}
		return nil
	})
	return cmd
}

// isRestorable reports whether soft delete is known to keep the version. It fails if there is nothing to delete.
func isRestorable(ctx context.Context, cl *client.Client, n []string) (bool, error) {
	if _, err := gallery.ParseVersion(n[2]); err != nil {
		return false, err
	}
	v, err := cl.Version(ctx, n[0], n[1], n[2], "")
	if errors.Is(err, gallery.ErrNotFound) {
		return false, err
	}
	g, _ := cl.Gallery(ctx, n[0])
	return err == nil && len(v.Imports) == 0 && g.SoftDelete != nil && *g.SoftDelete, nil
}
