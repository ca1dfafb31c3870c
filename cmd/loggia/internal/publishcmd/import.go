package publishcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/statuscmd"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/transfer/image"
)

func Import(env *cli.Env) *cobra.Command {
	var o Options
	var account string
	cmd := &cobra.Command{
		Use:   "import URL GALLERY/IMAGE/VERSION",
		Short: "Import a disk image from a URL as a version",
		Args:  cobra.ExactArgs(2),
		Long: `Download a disk image over HTTP(S) on a node in the version's home region, and wait for replication.
All formats of publish are supported. The node's imports configuration must allow the URL. For an image in
an S3 bucket, use the URL of its storage account and --account. With --from-descriptor, or for a URL that
ends in .ova, this machine also reads the start of the file, to compare its descriptor with the definition.

Interrupting the wait does not stop the import. Run the same command again to keep waiting, or to retry
a failed import. An import with another URL or other settings, a publish or a copy replaces a failed import,
and keeps the settings that it does not name.

If the version is complete, the command succeeds only if it has the same content and settings, is not revoked,
and no channel was rolled back from it. This machine downloads the file to compare it: with --checksum at most
once, and otherwise unless its server reports it unchanged. Give scheduled jobs --fail-if-exists, which
downloads nothing.`,
	}
	input.AddImportFlags(cmd, &o.image)
	f := cmd.Flags()
	f.StringVar(&account, "account", "", "storage account of the URL, as named in imports.accounts")
	f.BoolVar(&o.fromDescriptor, "from-descriptor", false, fromDescriptorHelp)
	o.AddFlags(cmd)
	f.StringVar(&o.Location, "location", "", "home region, which downloads the image (default: the connected node's region)")
	f.StringArrayVar(&o.Tag, "tag", nil, "KEY=VALUE")
	f.StringVar(&o.Priority, "priority", "", "replication priority: high, normal or low (default: normal)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := param.SplitName(args[1], 3)
		if err != nil {
			return err
		}
		u, err := url.Parse(args[0])
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
			return clierr.Usagef("URL: must be http or https without credentials; for a bucket, " +
				"use its storage account's URL and --account")
		}
		sum, err := o.image.Checksum.Of(u.Path)
		if err != nil {
			return err
		}
		request, goal, err := NewRequest(env.Conn, cmd, cl, n, o)
		if err != nil {
			return err
		}
		from := v1.Import{
			LUN:      gallery.LUNOS,
			URI:      args[0],
			Account:  account,
			Checksum: sum,
			Member:   o.image.Member,
			AsIs:     o.image.AsIs,
		}
		publisher := publish.New(env.UI, cl)
		request.Definition.Provisional = true
		var descriptor []byte
		if o.fromDescriptor {
			if descriptor, err = fetchDescriptor(cmd.Context(), from); err != nil {
				return cmp.Or(cmd.Context().Err(),
					clierr.Usagef("--from-descriptor: %w; omit the flag, and choose the settings with loggia image create", err))
			}
			err = publisher.UseMachine(cmd.Context(), &request, image.ParseDescriptor(descriptor), descriptor, true, publish.Attributes{})
			if err != nil {
				return err
			}
		}
		v, err := publisher.Import(cmd.Context(), request, from)
		if err != nil {
			return err
		}
		defer publisher.CheckImportedFirmware(cmd.Context(), v.Gallery, v.Image, v.Name)
		err = awaitCreated(cmd.Context(), env, cl, v, goal)
		if errors.Is(err, replication.ErrDamaged) { // it has reused damaged data, which a repeat repairs
			request.FailIfExists = false
			v, err = publisher.Import(cmd.Context(), request, from)
			if err != nil {
				return fmt.Errorf("%s has reused damaged data, and could not be repaired: %w", args[1], err)
			}
			err = awaitCreated(cmd.Context(), env, cl, v, goal)
		}
		// The node reads first, since its policy may refuse the URL, and a URL may work only once.
		if err == nil && !o.fromDescriptor && !from.AsIs && strings.EqualFold(path.Ext(u.Path), ".ova") {
			descriptor = compareDescriptor(cmd.Context(), env, publisher, request, from)
		}
		if err == nil && from.Member == "" {
			for _, warning := range image.Omissions(descriptor) {
				env.UI.Warn(warning)
			}
		}
		return err
	})
	return cmd
}

// compareDescriptor returns the descriptor of an imported OVA, or nil. It warns if that differs from the definition.
func compareDescriptor(ctx context.Context, env *cli.Env, p publish.Publisher, r publish.Request, from v1.Import) []byte {
	descriptor, err := fetchDescriptor(ctx, from)
	if err != nil {
		env.UI.Warnf("%v; check the OS type and generation with loggia image show %s/%s", err, r.Version.Gallery, r.Version.Image)
	}
	p.CheckDescriptor(ctx, r, image.ParseDescriptor(descriptor))
	return descriptor
}

func fetchDescriptor(ctx context.Context, from v1.Import) ([]byte, error) {
	if from.Account != "" {
		return nil, errors.New("this machine cannot read the OVA's descriptor: only nodes have the credentials of --account")
	}
	descriptor, err := publish.FetchDescriptor(ctx, from.URI)
	if err != nil {
		return nil, fmt.Errorf("this machine cannot read the OVA's descriptor: %w", err)
	}
	return descriptor, nil
}

func VersionCopy(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "copy SOURCE GALLERY/IMAGE/VERSION",
		Short: "Create a version from a shared, community or own version",
		Long: `Create a version with all disks of another one, without downloading them. SOURCE is a version name, an ARM id,
or a /SharedGalleries or /CommunityGalleries id; its version may be latest. A shared source must be available in
the new version's home region. The copy remains when the source is unshared or deleted.
It gets the source's end of life, and the tags of a source that is not shared.

If the new version exists, the command succeeds only if it has the same content and settings, is not revoked,
and no channel was rolled back from it.`,
		Args:    cobra.ExactArgs(2),
		Example: `  loggia version copy "$VERSION_ID" prod/debian/1.0.0 --regions west,east`,
	}

	var o Options
	f := cmd.Flags()
	o.AddFlags(cmd)
	f.StringVar(&o.Location, "location", "", "home region (default: the connected node's region)")
	f.StringArrayVar(&o.Tag, "tag", nil, "add or replace a tag, as KEY=VALUE")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := param.SplitName(args[1], 3)
		if err != nil {
			return err
		}
		request, goal, err := NewRequest(env.Conn, cmd, cl, n, o)
		if err != nil {
			return err
		}
		source, like, err := copySource(cmd.Context(), env.Conn, args[0], o.Location)
		if err != nil {
			return err
		}

		v, err := publish.New(env.UI, cl).Copy(cmd.Context(), request, source, like)
		if err != nil {
			return err
		}
		return awaitCreated(cmd.Context(), env, cl, v, goal)
	})
	return cmd
}

// awaitCreated waits for the version of an import or a copy, and prints it.
func awaitCreated(ctx context.Context, env *cli.Env, cl *client.Client, v publish.Result, goal replication.Goal) error {
	if v.Existed && len(v.Imports) == 0 {
		publish.ReportDurable(env.UI, cl, v.Gallery+"/"+v.Image+"/"+v.Name, v)
	}
	if err := statuscmd.WaitAndPrint(ctx, env.UI, cl, v.Version, goal.Inheriting(v.InheritedRegions)); err != nil {
		return err
	}
	return publish.New(env.UI, cl).CheckNotReplaced(ctx, v)
}

// copySource resolves SOURCE to one version. The definition is empty if the caller may not read it.
func copySource(ctx context.Context, conn *connection.Settings, arg,
	region string) (v v1.Version, definition v1.Image, err error) {
	of := conn.Scope
	name := input.ShortSharedName(arg, "GALLERY/IMAGE/VERSION")
	of.ResourceGroup = "" // --resource-group is that of the copy
	if arm.IsResourceID(arg) {
		if name, of, err = arm.ParseResourceID(arg); err != nil {
			return v, definition, err
		}
	}
	n, err := param.SplitName(name, 3)
	if err != nil {
		return v, definition, err
	}
	cl, err := conn.ClientIn(of)
	if err != nil {
		return v, definition, err
	}
	defer cl.Close()
	v, err = cl.Version(ctx, n[0], n[1], n[2], region)
	if err != nil {
		return v, definition, err
	}
	if definition, err = cl.Image(ctx, n[0], n[1]); errors.Is(err, gallery.ErrForbidden) {
		err = nil
	}
	return v, definition, err
}
