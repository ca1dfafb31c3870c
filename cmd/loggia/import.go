package main

import (
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/gallery"
)

func (c publishCommands) importCommand() *cobra.Command {
	var o publishOptions
	var account string
	cmd := &cobra.Command{Use: "import URL GALLERY/IMAGE/VERSION", Short: "Import a disk image from a URL as a version", Args: cobra.ExactArgs(2),
		Long: `Download a disk image over HTTP(S) on a node in the version's home region, and wait for replication.
All formats of publish are supported. The node's imports configuration must allow the URL. For an image in
an S3 bucket, use the URL of its storage account and --account.

Interrupting the wait does not stop the import. Run the same command again to keep waiting or to retry.`}
	o.image.addForImport(cmd)
	f := cmd.Flags()
	f.StringVar(&account, "account", "", "storage account of the URL, as named in imports.accounts")
	o.addFlags(cmd)
	f.StringVar(&o.location, "location", "", "home region, which downloads the image (default: the connected node's region)")
	f.StringSliceVar(&o.tag, "tag", nil, "KEY=VALUE")
	f.StringVar(&o.priority, "priority", "", "replication priority: high, normal or low (default: normal)")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := names(args[1], 3)
		if err != nil {
			return err
		}
		u, err := url.Parse(args[0])
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
			return clierr.Usagef("URL: must be http or https without credentials; for a bucket, use its storage account's URL and --account")
		}
		sum, err := o.image.checksum.of(u.Path)
		if err != nil {
			return err
		}
		request, goal, err := c.request(cmd, cl, n, o)
		if err != nil {
			return err
		}
		from := v1.Import{LUN: gallery.LUNOS, URI: args[0], Account: account,
			Checksum: sum, Member: o.image.member, AsIs: o.image.asIs}
		v, err := c.publisher(cl).Import(cmd.Context(), request, from)
		if err != nil {
			return err
		}
		return c.afterwards(cmd.Context(), cl, v, goal)
	})
	return cmd
}

// importFailure is invalid input if the source is at fault, and a failed region after an outage.
func importFailure(version string, s v1.VersionStatus) error {
	err := fmt.Errorf("%s could not be imported: %s: %s", version, s.Reason, s.LastError)
	switch gallery.Reason(s.Reason) {
	case gallery.ReasonSourceInvalid, gallery.ReasonSourceMissing, gallery.ReasonSourceForbidden:
		return clierr.Usage(err)
	}
	return fmt.Errorf("%w (%w)", err, clierr.ErrSomeFailed)
}
