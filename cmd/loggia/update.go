package main

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// changedText returns the value of a flag if the user gave it, and nil otherwise.
func changedText(cmd *cobra.Command, flag string) *string {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	value := cmd.Flag(flag).Value.String()
	return &value
}

// changedEndOfLife returns the new date if the user gave --end-of-life. The value "none" removes the date.
func changedEndOfLife(cmd *cobra.Command) (*time.Time, error) {
	text := changedText(cmd, "end-of-life")
	if text == nil || *text == "" {
		return nil, nil
	}
	if *text == "none" {
		return &time.Time{}, nil
	}
	end, err := date(*text)
	return &end, err
}

// updateFlags are the flags that the update commands of galleries and definitions share.
type updateFlags struct {
	ifMatch string
	dryRun  bool // only for galleries
}

func (u *updateFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String("description", "", "new description")
	addTagFlags(cmd)
	f.StringVar(&u.ifMatch, "if-match", "", "update only if the etag still has this value (else exit 5)")
}

func (c galleryCommands) galleryUpdate() *cobra.Command {
	cmd := &cobra.Command{Use: "update GALLERY", Short: "Change the given settings of a gallery", Args: cobra.ExactArgs(1),
		Example: "  loggia gallery update prod --max-stale 10m"}
	var u updateFlags
	u.add(cmd)
	addSoftDeleteFlags(cmd)
	cmd.Flags().BoolVar(&u.dryRun, "dry-run", false, "list the soft-deleted versions that would lose their protection, and change nothing")
	maxStale := cmd.Flags().Duration("max-stale", 0, "refuse reads in a region that has had no leader for this long; 0 for no limit")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		return c.patchGallery(cmd, cl, args[0], u, *maxStale)
	})
	return cmd
}

// patchGallery sends the flags that the user gave and prints the gallery.
func (c galleryCommands) patchGallery(cmd *cobra.Command, cl *client.Client, name string, u updateFlags, maxStale time.Duration) (err error) {
	p := v1.GalleryPatch{Description: changedText(cmd, "description"), Location: changedText(cmd, "location")}
	edit, err := tagEdit(cmd)
	if err != nil {
		return err
	}
	if p.SoftDelete, p.SoftDeleteDays, err = changedSoftDelete(cmd); err != nil {
		return err
	}
	if seconds := maxStale.Seconds(); cmd.Flags().Changed("max-stale") {
		p.MaxStale = &seconds
	}
	if u.dryRun {
		return c.previewGalleryPatch(cmd.Context(), cl, name, p)
	}
	var g v1.Gallery
	err = edit.Write(u.ifMatch, func() (map[string]string, string, error) {
		current, err := cl.Gallery(cmd.Context(), name)
		return current.Tags, current.ETag, err
	}, func(tags *map[string]string, ifMatch string) (err error) {
		p.Tags = tags
		g, err = cl.PatchGallery(cmd.Context(), name, p, client.Precondition{IfMatch: ifMatch})
		return err
	})
	if err != nil {
		return err
	}
	return c.print(g, galleryDetails(g))
}

// definitionUpdate returns the update command of the parent command "image" or "app".
func (c galleryCommands) definitionUpdate(parent string, parse func(arg string, parts int) ([]string, error)) *cobra.Command {
	cmd := &cobra.Command{Use: "update GALLERY/" + strings.ToUpper(parent), Short: "Change the given settings of a definition",
		Args: cobra.ExactArgs(1), Example: "  loggia " + parent + ` update prod/web --description "Web server"`}
	var u updateFlags
	u.add(cmd)
	cmd.Flags().String("end-of-life", "", "a date, an RFC 3339 time, or none")
	if parent == "image" {
		addDefaultsFlags(cmd)
		cmd.Example += "\n  loggia image update prod/web --default-regions west,east=2 --default-encryption-set prod --require-encryption"
	}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := parse(args[0], 2)
		if err != nil {
			return err
		}
		return c.patchDefinition(cmd, cl, n, u)
	})
	return cmd
}

// patchDefinition sends the flags that the user gave and prints the definition.
func (c galleryCommands) patchDefinition(cmd *cobra.Command, cl *client.Client, n []string, u updateFlags) (err error) {
	p := v1.ImagePatch{
		Description:      changedText(cmd, "description"),
		Location:         changedText(cmd, "location"),
		OSType:           changedText(cmd, "os-type"),
		OSState:          changedText(cmd, "os-state"),
		Publisher:        changedText(cmd, "publisher"),
		Offer:            changedText(cmd, "offer"),
		SKU:              changedText(cmd, "sku"),
		HyperVGeneration: changedText(cmd, "generation"),
		Architecture:     changedText(cmd, "architecture"),
	}
	edit, err := tagEdit(cmd)
	if err != nil {
		return err
	}
	if p.EndOfLife, err = changedEndOfLife(cmd); err != nil {
		return err
	}
	if err := c.changedDefaults(cmd, cl, &p); err != nil {
		return err
	}
	var i v1.Image
	err = edit.Write(u.ifMatch, func() (map[string]string, string, error) {
		current, err := cl.Image(cmd.Context(), n[0], n[1])
		return current.Tags, current.ETag, err
	}, func(tags *map[string]string, ifMatch string) (err error) {
		p.Tags = tags
		i, err = cl.PatchImage(cmd.Context(), n[0], n[1], p, client.Precondition{IfMatch: ifMatch})
		return err
	})
	if err != nil {
		return err
	}
	if p.RequireEncryption != nil && *p.RequireEncryption {
		c.warnOfPlaintext(cmd.Context(), cl, i)
	}
	return c.print(i, definitionDetails(i))
}

// explainRemoval points to --allow-removal where the server's error points to the ARM field.
func explainRemoval(err error) error {
	if !errors.Is(err, gallery.ErrNotAllowed) {
		return err
	}
	flags := strings.NewReplacer("properties.publishingProfile.targetRegions", "--regions",
		"set safetyProfile.allowDeletionOfReplicatedLocations", "add --allow-removal")
	return &gallery.Error{Kind: gallery.KindOf(err), Message: flags.Replace(err.Error())}
}
