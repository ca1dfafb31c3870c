package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
)

func (c *cli) importCommand() *cobra.Command {
	var o publishOptions
	var account string
	cmd := &cobra.Command{Use: "import URL GALLERY/IMAGE/VERSION", Short: "Have a node fetch a disk image as a version", Args: cobra.ExactArgs(2),
		Long: `Have a node of the version's home region fetch a disk image by http or https, in every format that publish
takes, and wait until it is where it is wanted. Its configuration must allow the URL (imports). Images in buckets of S3
are named by the URL of their storage account there, and by --account.

Interrupting the wait stops nothing. The same command waits on, or has an import that failed tried again.`}
	o.image.addForImport(cmd)
	f := cmd.Flags()
	f.StringVar(&account, "account", "", "the storage account that the URL belongs to: a name among imports.accounts")
	f.StringSliceVar(&o.regions, "regions", nil, "REGION[=COUNT[=CLASS]],... (default: the home region)")
	f.StringVar(&o.wait, "wait", "all", "local, N, all or none")
	f.StringVar(&o.location, "location", "", "home region, whose node fetches (default: the region of the node that is asked)")
	f.StringSliceVar(&o.tag, "tag", nil, "KEY=VALUE")
	f.BoolVar(&o.exclude, "exclude-from-latest", false, "latest never means this version")
	f.StringVar(&o.priority, "priority", "", "of its copies: high, normal or low (default: normal)")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := names(args[1], 3)
		if err != nil {
			return err
		}
		if u, err := url.Parse(args[0]); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
			return usageError{errors.New("URL: must be http or https, without a user; a bucket has that of its storage account (--account)")}
		}
		from := v1.Import{LUN: gallery.LUNOS, URI: args[0], Account: account,
			Checksum: o.image.checksum, Member: o.image.member, AsIs: o.image.asIs}
		return c.fetch(cmd.Context(), cl, from, n, o)
	})
	return cmd
}

// fetch makes a version whose disk a node fetches, and waits until it is where it is wanted.
func (c *cli) fetch(ctx context.Context, cl *client.Client, from v1.Import, n []string, o publishOptions) error {
	v, err := c.intent(n, o)
	if err != nil {
		return err
	}
	g, err := parseWait(o.wait)
	if err != nil {
		return err
	}
	if err := c.prepare(ctx, cl, &v, []source{{lun: from.LUN}}, &o); errors.Is(err, gallery.ErrConflict) {
		old, failed := cl.Version(ctx, n[0], n[1], n[2], "")
		if failed != nil || len(old.Imports) == 0 {
			return errors.Join(err, failed)
		}
		v = old // of which only a failed import changes
	} else if err != nil {
		return err
	}
	v.Imports = []v1.Import{from}
	made, err := cl.PutVersion(ctx, v, client.Precondition{})
	if err != nil {
		return err
	}
	return c.afterwards(ctx, cl, made, g)
}

// importFailure is invalid input if the source is at fault, and a failed region after an outage.
func importFailure(version string, s v1.VersionStatus) error {
	err := fmt.Errorf("%s could not be imported: %s: %s", version, s.Reason, s.LastError)
	switch gallery.Reason(s.Reason) {
	case gallery.ReasonSourceInvalid, gallery.ReasonSourceMissing, gallery.ReasonSourceForbidden:
		return usageError{err}
	}
	return fmt.Errorf("%w (%w)", err, errSomeFailed)
}
