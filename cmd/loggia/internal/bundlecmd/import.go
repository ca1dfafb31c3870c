package bundlecmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/signing"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/publishcmd"
	"loggia/cmd/loggia/internal/statuscmd"
	"loggia/cmd/loggia/workflow/bundling"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/trust"
)

func importCommand(env *cli.Env) *cobra.Command {
	var o publishcmd.Options
	var verify trust.Options
	var base string
	var dropSignatures, allowPlaintext bool
	cmd := &cobra.Command{
		Use:   "import FILE [GALLERY/IMAGE/VERSION]",
		Short: "Publish the version in a bundle",
		Args:  cobra.RangeArgs(1, 2),
		Long: `Verify a bundle, publish its version with its settings and signatures, and wait for replication. The
default name is the one in the bundle. Use - to read standard input. A missing gallery or definition is
created. Regions, encryption, locks and quotas apply as they do to loggia publish. A version that was
encrypted in its own cluster needs an encryption set here too, or --allow-plaintext.

A bundle with a base needs that content in this cluster. Importing a bundle again changes nothing.`,
		Example: `  loggia bundle import debian.bundle --verify-key pub.pem
  loggia bundle import debian.bundle site/debian/1.0.0 --regions west,east`,
	}
	f := cmd.Flags()
	o.AddFlags(cmd)
	f.StringVar(&o.Location, "location", "", "home region (default: the connected node's region)")
	f.StringArrayVar(&o.Tag, "tag", nil, "add or replace a tag, as KEY=VALUE")
	f.StringVar(&o.Priority, "priority", "", "replication priority: high, normal or low (default: normal)")
	f.StringVar(&base, "base", "", "GALLERY/IMAGE/VERSION that holds the bundle's base (default: search the image, and the base's name)")
	f.BoolVar(&dropSignatures, "drop-signatures", false, "do not attach the signatures; needed to change a signed version's number")
	f.BoolVar(&allowPlaintext, "allow-plaintext", false, "accept that a version that was encrypted gets no encryption set here")
	input.AddTrustFlags(cmd, &verify)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) (err error) {
		var n []string
		if len(args) == 2 {
			n, err = param.SplitName(args[1], 3)
		}
		if err := cmp.Or(err, verify.Load()); err != nil {
			return err
		}
		ctx := cmd.Context()
		b, closeBundle, err := openBundle(ctx, env.UI, args[0], "")
		if err != nil {
			return err
		}
		defer closeBundle()
		if n == nil {
			if err := b.CheckOwnName(verify.Policy); err != nil {
				return err
			}
			n = strings.Split(b.Name, "/")
		}
		request, goal, err := publishcmd.NewRequest(env.Conn, cmd, cl, n, o)
		if err != nil {
			return err
		}
		if err := verifyBundle(env.UI, b, verify, signing.Name{Gallery: n[0], Image: n[1], Version: n[2]}); err != nil {
			return err
		}
		options := bundling.ImportOptions{Request: request, DropSignatures: dropSignatures, AllowPlaintext: allowPlaintext}
		if b.Base == "" && base != "" {
			env.UI.Warn("the bundle is complete, so --base is not used")
		} else if options.Base, err = resolveBase(cmd, cl, base, ""); err != nil {
			return err
		}
		v, err := b.Import(ctx, publish.New(env.UI, cl), options)
		if err != nil {
			return err
		}
		if v.Existed && !v.Cured {
			fmt.Fprintf(env.UI.Err, "%s already exists with this content\n", strings.Join(n, "/"))
		} else {
			publish.ReportDurable(env.UI, cl, strings.Join(n, "/"), v)
		}
		return statuscmd.WaitAndPrint(ctx, env.UI, cl, v.Version, goal.Inheriting(v.InheritedRegions))
	})
	return cmd
}
