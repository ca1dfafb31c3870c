package main

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
)

func (c galleryCommands) imageCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "image", Short: "Manage image definitions"}
	cmd.AddCommand(
		&cobra.Command{Use: "list GALLERY", Short: "List the image definitions of a gallery", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			l, err := cl.Images(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return c.print(l.Value, imageTable(l.Value...))
		})},
		&cobra.Command{Use: "show GALLERY/IMAGE", Short: "Show an image definition", Args: cobra.ExactArgs(1), RunE: c.callWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
			i, err := cl.Image(cmd.Context(), n[0], n[1])
			if err != nil {
				return err
			}
			return c.print(i, definitionDetails(i))
		})},
		c.imageCreate(), c.definitionUpdate("image", names),
		c.definitionDelete("delete GALLERY/IMAGE", "Delete an image definition", names),
	)
	return cmd
}

func (c galleryCommands) imageCreate() *cobra.Command {
	var i v1.Image
	var onlyNew bool
	cmd := &cobra.Command{Use: "create GALLERY/IMAGE", Short: "Create or change an image definition", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := names(args[0], 2)
		if err != nil {
			return err
		}
		i.Gallery, i.Name = n[0], n[1]
		if i.Tags, err = initialTags(cmd); err != nil {
			return err
		}
		publish.Identify(&i)
		var p v1.ImagePatch
		if err := c.changedDefaults(cmd, cl, &p); err != nil {
			return err
		}
		if i.DefaultEncryptionSet, i.RequireEncryption = p.DefaultEncryptionSet, p.RequireEncryption; p.DefaultRegions != nil {
			i.DefaultRegions = *p.DefaultRegions
		}
		made, err := cl.PutImage(cmd.Context(), i, client.Precondition{OnlyNew: true})
		if errors.Is(err, gallery.ErrPrecondition) && !onlyNew {
			return c.patchDefinition(cmd, cl, n, updateFlags{})
		}
		if err != nil {
			return err
		}
		return c.print(made, definitionDetails(made))
	})}
	f := cmd.Flags()
	f.StringVar(&i.Location, "location", "", "home region (default: the gallery's)")
	f.StringVar(&i.OSType, "os-type", "Linux", "Linux or Windows")
	f.StringVar(&i.OSState, "os-state", "Generalized", "Generalized or Specialized")
	f.StringVar(&i.Publisher, "publisher", "", "publisher (default: the gallery's name)")
	f.StringVar(&i.Offer, "offer", "", "offer (default: the first 64 characters of the image name)")
	f.StringVar(&i.SKU, "sku", "", "SKU (default: the rest of the image name, or \"default\"); publisher, offer and SKU must be unique in a gallery")
	f.StringVar(&i.HyperVGeneration, "generation", "V2", "Hyper-V generation: V1 or V2")
	f.StringVar(&i.Architecture, "architecture", "x64", "x64 or Arm64")
	f.StringVar(&i.Description, "description", "", "free-text description")
	addTagFlags(cmd)
	f.BoolVar(&onlyNew, "only-new", false, "fail if it exists (exit 5)")
	addDefaultsFlags(cmd)
	return cmd
}

func imageTable(list ...v1.Image) table {
	t := table{head: []string{"IMAGE", "OS", "STATE", "GENERATION", "ARCHITECTURE", "PUBLISHER/OFFER/SKU", "UPDATED"}}
	for _, i := range list {
		t.add(i.Gallery+"/"+i.Name, i.OSType, i.OSState, i.HyperVGeneration, i.Architecture, i.Publisher+"/"+i.Offer+"/"+i.SKU, display.Time(i.Updated))
	}
	if slices.ContainsFunc(list, func(i v1.Image) bool { return defaultsText(i) != "" }) {
		t.head = append(t.head, "DEFAULTS")
		for n, i := range list {
			t.rows[n] = append(t.rows[n], display.Dash(defaultsText(i)))
		}
	}
	return t
}
