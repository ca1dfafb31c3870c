package bundlecmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/bundling"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/internal/clierr"
	"loggia/internal/hostfs"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/terminal"
	"loggia/transfer/bundle"
)

func createCommand(env *cli.Env) *cobra.Command {
	var out, base, region string
	o := bundling.CreateOptions{Warn: env.UI.Warn}
	cmd := &cobra.Command{
		Use:   "create GALLERY/IMAGE/VERSION",
		Short: "Write a version to a bundle; VERSION may be latest or a channel",
		Args:  cobra.ExactArgs(1),
		Long: `Write a version's disks, settings and signatures to a bundle. Name an application as GALLERY/@APP/VERSION.

With --base, the bundle leaves out the data of that version and compresses the rest against it. The
receiver then needs the base: as a version for import, or as a local image for extract.`,
		Example: `  loggia bundle create golden/debian/1.0.0 -o debian.bundle
  loggia bundle create golden/debian/1.1.0 --base golden/debian/1.0.0 -o update.bundle`,
	}
	f := cmd.Flags()
	f.StringVarP(&out, "output", "o", "", "file to write, or - for standard output"+input.RequiredSuffix)
	f.StringVar(&base, "base", "", "GALLERY/IMAGE/VERSION that the receiver already has")
	f.StringVar(&region, "region", "", "region in which to resolve latest or a channel (default: the connected node's region)")
	f.BoolVar(&o.AllowPlaintext, "allow-plaintext", false, "accept an encrypted version, although the bundle is not encrypted")
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) (err error) {
		if out == "" {
			return clierr.Usagef("--output must not be empty; name a file, or - for standard output")
		}
		if err := imagefile.CheckReplaceable(out, false); err != nil {
			return err
		}
		if out == imagefile.Stdio && terminal.IsTerminal(env.UI.Out) {
			return clierr.Usagef("--output -: standard output is a terminal; redirect it or name a file")
		}
		if o.Base, err = resolveBase(cmd, cl, base, region); err != nil {
			return err
		}
		if o.Version, err = cl.Version(cmd.Context(), n[0], n[1], n[2], region); err != nil {
			return err
		}
		if err := trust.CheckUsable(o.Version, env.UI.Err); err != nil {
			return err
		}
		return create(cmd.Context(), env.UI, cl, o, out)
	})
	return cmd
}

func create(ctx context.Context, ui *output.Printer, cl *client.Client, o bundling.CreateOptions, out string) error {
	started := time.Now()
	export, err := bundling.Prepare(ctx, cl, o)
	if err != nil {
		return err
	}
	defer export.Close()

	var written int64
	write := func(w io.Writer) (err error) {
		b := progress.NewBoard(ui.Err)
		defer b.Close()
		written, err = export.Write(ctx, w, func(p bundle.Progress) {
			b.Set(progress.Bar{
				Name:     "bundle",
				Done:     p.Done,
				Total:    p.Total,
				Complete: p.Total == 0,
				Note:     printable.Size(p.Written) + " written",
			}.WithRate(started))
		})
		return err
	}

	if out == imagefile.Stdio {
		if export.Encrypted {
			ui.ProtectOutput()
		}
		out, err = "standard output", write(ui.Out)
	} else {
		err = bundling.WriteFile(out, export.Encrypted, write)
		exposed := hostfs.CheckPrivate(out)
		if err == nil && export.Encrypted && exposed != nil {
			ui.Warnf("the bundle holds decrypted data, and %v", exposed)
		}
	}
	if err != nil {
		return err
	}

	what := export.Name
	if export.Base != "" {
		what += " against " + export.Base
	}
	fmt.Fprintf(ui.Err, "%s: wrote %s, %s in %s\n", out, what, printable.Size(written), time.Since(started).Round(10*time.Millisecond))
	return nil
}
