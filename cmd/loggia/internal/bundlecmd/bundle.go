// Package bundlecmd implements loggia bundle.
package bundlecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/bundling"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/terminal"
)

func Bundle(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "bundle",
		Short:   "Carry versions to other clusters and air-gapped hosts as files",
		GroupID: cli.GroupImages,
		Long: `A bundle is one file with a version's disks, settings and signatures. With a base, it holds only the
differences from a version that the receiver has. Use - as the file name to stream it.`,
	}
	cmd.AddCommand(createCommand(env), importCommand(env), extractCommand(env.UI), showCommand(env.UI))
	return cmd
}

// resolveBase returns the version that --base names, or nil if the flag is absent.
func resolveBase(cmd *cobra.Command, cl *client.Client, base, region string) (*v1.Version, error) {
	if !cmd.Flags().Changed("base") {
		return nil, nil
	}
	short, err := publish.ResolveBases(cmd.Context(), cl, []string{input.ShortSharedName(base, "GALLERY/IMAGE/VERSION")})
	if err != nil {
		return nil, err
	}
	n := strings.Split(short[0], "/")
	v, err := cl.Version(cmd.Context(), n[0], n[1], n[2], region)
	if err == nil {
		err = trust.CheckUsable(v, io.Discard)
	}
	if err != nil {
		return nil, fmt.Errorf("--base: %w", err)
	}
	return &v, nil
}

// openBundle opens a bundle, and shows the progress of reading a file. The command that feeds a stream shows its own.
func openBundle(ctx context.Context, ui *output.Printer, path, tempDir string) (_ *bundling.Bundle, closeBundle func(), err error) {
	if path == imagefile.Stdio && terminal.IsTerminal(os.Stdin) {
		return nil, nil, clierr.Usagef("standard input is a terminal; pipe a bundle into it or name a file")
	}
	b, err := bundling.Open(ctx, path, tempDir)
	if err != nil {
		return nil, nil, err
	}

	var shown *progress.Board
	closeBoard := func() {
		b.Progress = nil
		if shown != nil {
			shown.Close()
			shown = nil
		}
	}

	started := time.Now()
	b.Progress = func(done, total int64) {
		if shown == nil && done < total && time.Since(started) > time.Second {
			shown = progress.NewBoard(ui.Err)
		}
		if shown != nil {
			shown.Set(progress.Bar{Name: "read", Done: done, Total: total}.WithRate(started))
		}
		if done >= total {
			closeBoard()
		}
	}
	return b, func() { closeBoard(); b.Close() }, nil
}

// verifyBundle requires a trusted signature under the name n, if keys were given.
func verifyBundle(ui *output.Printer, b *bundling.Bundle, verify trust.Options, n signing.Name) error {
	if !verify.Enabled() {
		return nil
	}
	key, err := b.Verify(verify.Policy, n)
	if err == nil {
		fmt.Fprintf(ui.Err, "%s/%s is signed by key %s\n", cmp.Or(verify.Policy.SignedAs, n.SignedImage()), n.Version, key.ID())
	}
	return err
}

func showCommand(ui *output.Printer) *cobra.Command {
	return &cobra.Command{
		Use:   "show FILE",
		Short: "Verify a bundle's checksum and show what it holds",
		Args:  cobra.ExactArgs(1),
		Long: `Read a whole bundle, verify its checksum, and show its version, base, disks and signatures. It needs no
cluster and does not verify the signatures. Use - to read standard input.`,
		Example: "  loggia bundle show debian.bundle",
		RunE: func(cmd *cobra.Command, args []string) error {
			b, closeBundle, err := openBundle(cmd.Context(), ui, args[0], "")
			if err != nil {
				return err
			}
			defer closeBundle()
			bytes, err := b.Check(cmd.Context())
			if err != nil {
				return err
			}
			return ui.Print(struct {
				bundling.Description
				Size int64 `json:"bundleSize"`
			}{b.Description, bytes}, bundleTable(b.Description, bytes))
		},
	}
}

func bundleTable(d bundling.Description, bytes int64) (t output.Table) {
	t.Add("Version", d.Name)
	t.Add("Base", printable.Dash(d.Base))
	t.Add("Published", printable.Time(d.Published))
	t.Add("Bundle size", printable.Size(bytes))
	def := d.Definition
	kind := strings.Join([]string{def.OSType, def.OSState, def.Generation, def.Architecture}, " ")
	t.Add("Definition", printable.Dash(strings.TrimSpace(kind)))

	if d.Encrypted {
		t.Add("Encrypted", "in its cluster; this bundle is plaintext")
	}
	if d.Settings.ExcludeFromLatest {
		t.Add("Latest", "excluded")
	}
	if d.Settings.EndOfLife != nil {
		t.Add("End of life", printable.Time(*d.Settings.EndOfLife))
	}
	for _, key := range slices.Sorted(maps.Keys(d.Settings.Tags)) {
		t.Add("Tag", key+"="+d.Settings.Tags[key])
	}

	for _, disk := range d.Disks {
		text := printable.Size(disk.Size) + ", root " + disk.Root.Short()
		if disk.Base != nil {
			text += ", needs root " + disk.Base.Root.Short()
		}
		t.Add("Disk "+disk.Label(), text)
	}
	for _, s := range d.Signatures {
		t.Add("Signature", fmt.Sprintf("key %s as %s (not verified)", s.Key(), s.SignedAs))
	}
	return t
}
