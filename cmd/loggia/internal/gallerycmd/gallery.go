// Package gallerycmd implements loggia gallery, image, resource-group, lock and encryption-set.
package gallerycmd

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Gallery(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "gallery", Short: "Manage galleries"}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "list",
			Short: "List the galleries",
			Args:  cobra.NoArgs,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				l, err := cl.Galleries(cmd.Context())
				return output.PrintAll(env.UI, galleryTable, l.Value, err)
			}),
		},
		&cobra.Command{
			Use:   "show GALLERY",
			Short: "Show a gallery",
			Args:  cobra.ExactArgs(1),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				g, err := cl.Gallery(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				return describe.ShowGallery(cmd.Context(), env.UI, cl, g)
			}),
		},
		galleryCreate(env), galleryUpdate(env), galleryDelete(env),
	)
	return cmd
}

func galleryCreate(env *cli.Env) *cobra.Command {
	var g v1.Gallery
	var onlyNew bool
	var stale time.Duration
	cmd := &cobra.Command{
		Use:   "create GALLERY",
		Short: "Create or change a gallery",
		Args:  cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			g.Name, g.MaxStale = args[0], stale.Seconds()
			var err error
			if g.Tags, err = input.InitialTags(cmd); err != nil {
				return err
			}
			if g.SoftDelete, g.SoftDeleteDays, err = changedSoftDelete(cmd); err != nil {
				return err
			}

			made, err := cl.PutGallery(cmd.Context(), g, client.Precondition{OnlyNew: true})
			if errors.Is(err, gallery.ErrPrecondition) && !onlyNew {
				return patchGallery(env.UI, cmd, cl, g.Name, UpdateFlags{}, stale)
			}
			if err != nil {
				return err
			}
			return env.UI.Print(made, describe.GalleryDetails(made))
		}),
	}

	addSoftDeleteFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&g.Location, "location", "", "home region (default: the connected node's region)")
	f.StringVar(&g.Description, "description", "", "free-text description")
	f.DurationVar(&stale, "max-stale", 0,
		"reject reads in a region that has had no leader contact for this long (default: serve stale reads)")
	input.AddTagFlags(cmd)
	f.BoolVar(&onlyNew, "only-new", false, "fail if it exists (exit 5)")
	return cmd
}

func galleryTable(list ...v1.Gallery) output.Table {
	t := output.Table{Head: []string{"GALLERY", "LOCATION", "DESCRIPTION", "UPDATED"}}
	for _, g := range list {
		t.Add(g.Name, g.Location, printable.Dash(g.Description), printable.Time(g.Updated))
	}
	return t
}

func galleryUpdate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update GALLERY",
		Short:   "Change the given settings of a gallery",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia gallery update prod --max-stale 10m",
	}
	var u UpdateFlags
	u.add(cmd)
	addSoftDeleteFlags(cmd)
	cmd.Flags().BoolVar(&u.dryRun, "dry-run", false, output.DryRunHelp)
	maxStale := cmd.Flags().Duration("max-stale", 0, "refuse reads in a region that has had no leader for this long; 0 for no limit")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		return patchGallery(env.UI, cmd, cl, args[0], u, *maxStale)
	})
	return cmd
}

// patchGallery sends the flags that the user gave and prints the gallery.
func patchGallery(ui *output.Printer, cmd *cobra.Command, cl *client.Client, name string, u UpdateFlags,
	maxStale time.Duration) (err error) {
	p := v1.GalleryPatch{Description: input.ChangedText(cmd, "description"), Location: input.ChangedText(cmd, "location")}
	edit, err := input.TagEdit(cmd)
	if err != nil {
		return err
	}
	if p.SoftDelete, p.SoftDeleteDays, err = changedSoftDelete(cmd); err != nil {
		return err
	}
	if seconds := maxStale.Seconds(); cmd.Flags().Changed("max-stale") {
		p.MaxStale = &seconds
	}

	var g v1.Gallery
	write := func(ctx context.Context) error {
		return edit.Write(u.ifMatch, func() (map[string]string, string, error) {
			current, err := cl.Gallery(ctx, name)
			return current.Tags, current.ETag, err
		}, func(tags *map[string]string, ifMatch string) (err error) {
			p.Tags = tags
			g, err = cl.PatchGallery(ctx, name, p, client.Precondition{IfMatch: ifMatch})
			return err
		})
	}
	if u.dryRun {
		if err := ui.PrintDryRunIfAny(client.DryRun(cmd.Context(), write)); err != nil {
			return err
		}
		return listUnprotected(cmd.Context(), ui, cl, name, p)
	}
	if err := write(cmd.Context()); err != nil {
		return err
	}
	return ui.Print(g, describe.GalleryDetails(g))
}

func addSoftDeleteFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("soft-delete", false, "keep deleted versions restorable (=false turns it off)")
	cmd.Flags().Int("soft-delete-days", gallery.DefaultSoftDeleteDays, "days to keep deleted versions, 1 to 365; implies --soft-delete")
}

// changedSoftDelete returns the settings that the user gave, and nil for the others.
func changedSoftDelete(cmd *cobra.Command) (enabled *bool, days *int, err error) {
	if n, _ := cmd.Flags().GetInt("soft-delete-days"); cmd.Flags().Changed("soft-delete-days") {
		if n < 1 || n > gallery.MaxSoftDeleteDays {
			return nil, nil, clierr.Usagef("--soft-delete-days: %d: must be 1 to %d", n, gallery.MaxSoftDeleteDays)
		}
		enabled = new(true)
		days = &n
	}
	if on, _ := cmd.Flags().GetBool("soft-delete"); cmd.Flags().Changed("soft-delete") {
		enabled = &on
	}
	return enabled, days, nil
}
