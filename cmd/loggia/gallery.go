package main

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/gallery"
)

// galleryCommands manages galleries and image definitions.
type galleryCommands struct{ *cli }

func (c galleryCommands) galleryCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "gallery", Short: "Manage galleries"}
	cmd.AddCommand(
		&cobra.Command{Use: "list", Short: "List the galleries", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			l, err := cl.Galleries(cmd.Context())
			if err != nil {
				return err
			}
			return c.print(l.Value, galleryTable(l.Value...))
		})},
		&cobra.Command{Use: "show GALLERY", Short: "Show a gallery", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			g, err := cl.Gallery(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return c.showGallery(cmd.Context(), cl, g)
		})},
		c.galleryCreate(), c.galleryUpdate(), c.galleryDelete(),
	)
	return cmd
}

func (c galleryCommands) galleryCreate() *cobra.Command {
	var g v1.Gallery
	var onlyNew bool
	var stale time.Duration
	cmd := &cobra.Command{Use: "create GALLERY", Short: "Create or change a gallery", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		g.Name, g.MaxStale = args[0], stale.Seconds()
		var err error
		if g.Tags, err = initialTags(cmd); err != nil {
			return err
		}
		if g.SoftDelete, g.SoftDeleteDays, err = changedSoftDelete(cmd); err != nil {
			return err
		}
		made, err := cl.PutGallery(cmd.Context(), g, client.Precondition{OnlyNew: true})
		if errors.Is(err, gallery.ErrPrecondition) && !onlyNew {
			return c.patchGallery(cmd, cl, g.Name, updateFlags{}, stale)
		}
		if err != nil {
			return err
		}
		return c.print(made, galleryDetails(made))
	})}
	addSoftDeleteFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&g.Location, "location", "", "home region (default: the connected node's region)")
	f.StringVar(&g.Description, "description", "", "free-text description")
	f.DurationVar(&stale, "max-stale", 0, "reject reads in a region that has had no leader contact for this long (default: serve stale reads)")
	addTagFlags(cmd)
	f.BoolVar(&onlyNew, "only-new", false, "fail if it exists (exit 5)")
	return cmd
}

func galleryTable(list ...v1.Gallery) table {
	t := table{head: []string{"GALLERY", "LOCATION", "DESCRIPTION", "UPDATED"}}
	for _, g := range list {
		t.add(g.Name, g.Location, display.Dash(g.Description), display.Time(g.Updated))
	}
	return t
}
