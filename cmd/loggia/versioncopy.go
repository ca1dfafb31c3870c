package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

func (c publishCommands) versionCopy() *cobra.Command {
	cmd := &cobra.Command{Use: "copy SOURCE GALLERY/IMAGE/VERSION", Short: "Create a version from a shared, community or own version",
		Long: `Create a version with all disks of another one, without downloading them. SOURCE is a version name, an ARM id,
or a /SharedGalleries or /CommunityGalleries id; its version may be latest. A shared source must be available in
the new version's home region. The copy remains when the source is unshared or deleted.`,
		Args: cobra.ExactArgs(2), Example: `  loggia version copy "$VERSION_ID" prod/debian/1.0.0 --regions west,east`}
	var o publishOptions
	f := cmd.Flags()
	o.addFlags(cmd)
	f.StringVar(&o.location, "location", "", "home region (default: the connected node's region)")
	f.StringSliceVar(&o.tag, "tag", nil, "tag as KEY=VALUE")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := names(args[1], 3)
		if err != nil {
			return err
		}
		request, goal, err := c.request(cmd, cl, n, o)
		if err != nil {
			return err
		}
		sourceID, like, err := c.copySource(cmd.Context(), args[0], o.location)
		if err != nil {
			return err
		}
		v, err := c.publisher(cl).Copy(cmd.Context(), request, sourceID, like)
		if err != nil {
			return err
		}
		return c.afterwards(cmd.Context(), cl, v, goal)
	})
	return cmd
}

// copySource resolves SOURCE to the id of one version. The definition is empty if the caller may not read it.
func (c publishCommands) copySource(ctx context.Context, arg, region string) (id string, definition v1.Image, err error) {
	of, name := c.scope, shortSharedName(arg, "GALLERY/IMAGE/VERSION")
	of.resourceGroup = "" // --resource-group is that of the copy
	if isResourceID(arg) {
		if name, of, err = parseResourceID(arg); err != nil {
			return "", definition, err
		}
	}
	n, err := names(name, 3)
	if err != nil {
		return "", definition, err
	}
	cl, err := c.clientIn(of)
	if err != nil {
		return "", definition, err
	}
	defer cl.Close()
	v, err := cl.Version(ctx, n[0], n[1], n[2], region)
	if err != nil {
		return "", definition, err
	}
	if definition, err = cl.Image(ctx, n[0], n[1]); errors.Is(err, gallery.ErrForbidden) {
		err = nil
	}
	return v.ID, definition, err
}
