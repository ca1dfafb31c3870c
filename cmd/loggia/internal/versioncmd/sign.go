package versioncmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/signature"
)

type signOptions struct {
	key, bundle, signedAs string
	printStatement        bool
}

func Sign(env *cli.Env) *cobra.Command {
	var o signOptions
	cmd := &cobra.Command{
		Use:               "sign GALLERY/IMAGE/VERSION",
		Short:             "Sign a version",
		GroupID:           cli.GroupRelease,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeVersion(env.Conn),
		Long: `Sign a statement of the version's name and content, and attach it as a Sigstore bundle. One signature
holds for every region and output format. Hosts check it with --verify-key. Name an application as
GALLERY/@APP/VERSION; its statement also covers the scripts.

For an encrypted key or one in a KMS, sign the output of --print-statement with cosign sign-blob, and
attach the result with --bundle.`,
		Example: `  loggia sign prod/debian/1.0.0 --key key.pem
  loggia sign prod/debian/1.0.0 --print-statement > statement.txt
  loggia sign prod/debian/1.0.0 --bundle statement.sigstore.json`,
	}
	f := cmd.Flags()
	f.StringVar(&o.key, "key", "", "unencrypted ECDSA P-256 private key in PEM; it is not sent to the cluster")
	f.StringVar(&o.bundle, "bundle", "", "attach this Sigstore bundle of the statement")
	f.BoolVar(&o.printStatement, "print-statement", false, "write the statement to standard output and change nothing")
	f.StringVar(&o.signedAs, "signed-as", "", "GALLERY/IMAGE to name in the statement (default: the version's own)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := numberedVersion(args[0])
		if err != nil {
			return err
		}
		if withKey, withBundle := o.key != "", o.bundle != ""; withKey && withBundle || (withKey || withBundle) == o.printStatement {
			return clierr.Usagef("give exactly one of --key, --bundle and --print-statement")
		}
		if err := trust.CheckSignedAs(o.signedAs); err != nil {
			return err
		}
		return sign(cmd.Context(), env.UI, cl, n, o)
	})
	return cmd
}

// numberedVersion refuses latest and channels, which may move to somebody else's version at any moment.
func numberedVersion(arg string) (signing.Name, error) {
	n, err := param.SplitName(arg, 3)
	if err != nil {
		return signing.Name{}, err
	}
	if _, err := gallery.ParseVersion(n[2]); err != nil {
		return signing.Name{}, clierr.Usagef("%q: name the version by its number, such as 1.0.0", arg)
	}
	return signing.Name{Gallery: n[0], Image: n[1], Version: n[2]}, nil
}

func sign(ctx context.Context, ui *output.Printer, cl *client.Client, n signing.Name, o signOptions) error {
	var key signature.PrivateKey
	var bundle signature.Bundle
	var err error
	if o.key != "" {
		key, err = param.ParseFile("--key", o.key, signature.ParsePrivateKey)
	} else if o.bundle != "" {
		bundle, err = param.ParseFile("--bundle", o.bundle, signature.ParseBundle)
	}
	if err != nil {
		return err
	}

	v, err := cl.Version(ctx, n.Gallery, n.Image, n.Version, "")
	if err != nil {
		return err
	}
	actions, err := signing.Actions(ctx, cl, v)
	if err != nil {
		return err
	}

	if o.printStatement {
		statement, err := signing.Statement(n, o.signedAs, v, actions)
		if err == nil {
			_, err = ui.Out.Write(statement)
		}
		return err
	}

	attach := func(signedAs string) (v1.Signature, error) {
		s := v1.Signature{SignedAs: signedAs, Bundle: bundle.JSON}
		statement, err := signing.Statement(n, signedAs, v, actions)
		if err == nil && o.key != "" {
			s.Bundle, err = key.Sign(statement)
		}
		if err != nil {
			return s, err
		}
		return cl.AddSignature(ctx, n.Gallery, n.Image, v.Name, s)
	}
	added, err := attach(o.signedAs)
	if err != nil {
		return err
	}

	if added.CommunityName != "" && o.signedAs == "" && v.App == nil {
		public := gallery.SharedName{Kind: gallery.SharedCommunity, Name: added.CommunityName}.String() + "/" + n.Image
		if o.key == "" {
			fmt.Fprintf(ui.Err, "note: readers of the community gallery need a second signature, made with --signed-as %q\n", public)
		} else if _, err := attach(public); err != nil {
			return fmt.Errorf("the version is signed, but not under its public name: %w", err)
		} else {
			fmt.Fprintf(ui.Err, "also signed under the public name %q\n", public)
		}
	}
	return ui.Print(added, signatureTable(added))
}

func signatureTable(list ...v1.Signature) output.Table {
	t := output.Table{Head: []string{"ID", "KEY", "SIGNED AS", "ATTACHED", "BY"}}
	for _, s := range list {
		t.Add(s.ID, printable.Dash(s.Key), printable.Dash(s.SignedAs), printable.Time(s.Created), printable.Dash(s.CreatedBy))
	}
	return t
}

func Signature(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "signature", Short: "List, verify, export and delete signatures", GroupID: cli.GroupResources}

	list := &cobra.Command{
		Use:     "list GALLERY/IMAGE/VERSION",
		Aliases: []string{"ls"},
		Short:   "List a version's signatures",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia signature list prod/debian/1.0.0",
	}
	list.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		all, err := listSignatures(cmd.Context(), cl, args[0])
		return output.PrintAll(env.UI, signatureTable, all, err)
	})

	export := &cobra.Command{
		Use:     "export GALLERY/IMAGE/VERSION [ID]",
		Short:   "Write a signature's Sigstore bundle to standard output",
		Args:    cobra.RangeArgs(1, 2),
		Example: "  loggia signature export prod/debian/1.0.0 > statement.sigstore.json",
	}
	export.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		all, err := listSignatures(cmd.Context(), cl, args[0])
		if err != nil {
			return err
		}
		if len(args) == 1 && len(all) > 1 {
			return clierr.Usagef("%s has %d signatures; add an id from loggia signature list", args[0], len(all))
		}
		for _, s := range all {
			if len(args) == 1 || s.ID == args[1] {
				return env.UI.PrintJSON(s.Bundle, nil)
			}
		}
		return &gallery.Error{Kind: gallery.ErrNotFound, Resource: strings.Join(args, " "), Message: "no such signature"}
	})

	remove := &cobra.Command{
		Use:     "delete GALLERY/IMAGE/VERSION ID",
		Aliases: []string{"remove"},
		Short:   "Delete a signature",
		Args:    cobra.ExactArgs(2),
		Example: "  loggia signature delete prod/debian/1.0.0 3f2b8c1e5d4a4b6f",
	}
	remove.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := numberedVersion(args[0])
		if err != nil {
			return err
		}
		return cl.DeleteSignature(cmd.Context(), n.Gallery, n.Image, n.Version, args[1])
	})

	for _, sub := range []*cobra.Command{list, verifyCommand(env), export, remove} {
		sub.ValidArgsFunction = completeVersion(env.Conn)
		cmd.AddCommand(sub)
	}
	return cmd
}

func verifyCommand(env *cli.Env) *cobra.Command {
	var verify trust.Options
	cmd := &cobra.Command{
		Use:     "verify GALLERY/IMAGE/VERSION",
		Short:   "Verify a version's signature without downloading it",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia signature verify prod/debian/latest --verify-key pub.pem",
	}
	input.AddTrustFlags(cmd, &verify)
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		if !verify.Enabled() {
			return clierr.Usagef("--verify-key is required: a public key in PEM")
		}
		if err := verify.Load(); err != nil {
			return err
		}
		v, err := verify.Resolve(cmd.Context(), cl, n, "", env.UI.Err)
		if err != nil {
			return err
		}
		return env.UI.Print(v, output.Table{Rows: [][]string{{v.Name}}})
	})
	return cmd
}

func listSignatures(ctx context.Context, cl *client.Client, arg string) ([]v1.Signature, error) {
	n, err := param.SplitName(arg, 3)
	if err != nil {
		return nil, err
	}
	v, err := cl.Version(ctx, n[0], n[1], n[2], "")
	if err != nil {
		return nil, err
	}
	list, err := cl.Signatures(ctx, n[0], n[1], v.Name)
	return list.Value, err
}

func completeVersion(conn *connection.Settings) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return complete.Propose(conn, complete.Path(3), typed)
		}
		return complete.Propose(conn, func(ctx context.Context, cl *client.Client, _ string) (ids []string) {
			all, _ := listSignatures(ctx, cl, args[0]) // completion ignores errors
			for _, s := range all {
				ids = append(ids, s.ID)
			}
			return ids
		}, typed)
	}
}
