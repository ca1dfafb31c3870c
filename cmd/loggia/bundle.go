package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/bundling"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/signing"
)

// bundleMemoryLimit makes the garbage collector keep a bundle command within 256 MiB.
const bundleMemoryLimit = 160 << 20

// bundleCommands moves versions between clusters as files.
type bundleCommands struct{ *cli }

func (c bundleCommands) bundleCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "bundle", Short: "Carry versions to other clusters and air-gapped hosts as files", GroupID: groupImages,
		Long: `A bundle is one file with a version's disks, settings and signatures. With a base, it holds only the
differences from a version that the receiver has. Use - as the file name to stream it.`}
	cmd.AddCommand(c.createCommand(), c.importCommand(), c.extractCommand(), c.showCommand())
	return cmd
}

func limitBundleMemory() {
	debug.SetMemoryLimit(min(debug.SetMemoryLimit(-1), bundleMemoryLimit))
}

// resolveBase returns the version that --base names, or nil if the flag is absent.
func (c bundleCommands) resolveBase(cmd *cobra.Command, cl *client.Client, base, region string) (*v1.Version, error) {
	if !cmd.Flags().Changed("base") {
		return nil, nil
	}
	short, err := resolveBases(cmd.Context(), cl, []string{shortSharedName(base, "GALLERY/IMAGE/VERSION")})
	if err != nil {
		return nil, err
	}
	n := strings.Split(short[0], "/")
	v, err := cl.Version(cmd.Context(), n[0], n[1], n[2], region)
	if err == nil {
		err = checkUsable(v, io.Discard)
	}
	if err != nil {
		return nil, fmt.Errorf("--base: %w", err)
	}
	return &v, nil
}

// open opens a bundle, and shows the progress of reading a file. The command that feeds a stream shows its own.
func (c bundleCommands) open(ctx context.Context, path, tempDir string) (_ *bundling.Bundle, closeBundle func(), err error) {
	limitBundleMemory()
	if path == stdio && isTerminal(os.Stdin) {
		return nil, nil, clierr.Usagef("standard input is a terminal; pipe a bundle into it or name a file")
	}
	b, err := bundling.Open(ctx, path, tempDir)
	if err != nil {
		return nil, nil, err
	}
	var shown *board
	closeBoard := func() {
		if b.Progress = nil; shown != nil {
			shown.close()
			shown = nil
		}
	}
	started := time.Now()
	b.Progress = func(done, total int64) {
		if shown == nil && done < total && time.Since(started) > time.Second {
			shown = newBoard(c.err)
		}
		if shown != nil {
			reading := bar{name: "read", done: done, total: total}
			reading.pace(time.Since(started))
			shown.set(reading)
		}
		if done >= total {
			closeBoard()
		}
	}
	return b, func() { closeBoard(); b.Close() }, nil
}

// verifyBundle requires a trusted signature under the name n, if keys were given.
func (c bundleCommands) verifyBundle(b *bundling.Bundle, verify verifyFlags, n signing.Name) error {
	if !verify.enabled() {
		return nil
	}
	key, err := b.Verify(verify.policy, n)
	if err == nil {
		fmt.Fprintf(c.err, "%s/%s is signed by key %s\n", cmp.Or(verify.policy.SignedAs, n.SignedImage()), n.Version, key.ID())
	}
	return err
}

func (c bundleCommands) showCommand() *cobra.Command {
	return &cobra.Command{Use: "show FILE", Short: "Verify a bundle's checksum and show what it holds", Args: cobra.ExactArgs(1),
		Long: `Read a whole bundle, verify its checksum, and show its version, base, disks and signatures. It needs no
cluster and does not verify the signatures. Use - to read standard input.`,
		Example: "  loggia bundle show debian.bundle",
		RunE: func(cmd *cobra.Command, args []string) error {
			b, closeBundle, err := c.open(cmd.Context(), args[0], "")
			if err != nil {
				return err
			}
			defer closeBundle()
			bytes, err := b.Check(cmd.Context())
			if err != nil {
				return err
			}
			return c.print(struct {
				bundling.Description
				Size int64 `json:"bundleSize"`
			}{b.Description, bytes}, bundleTable(b.Description, bytes))
		}}
}

func bundleTable(d bundling.Description, bytes int64) (t table) {
	t.add("Version", d.Name)
	t.add("Base", display.Dash(d.Base))
	t.add("Published", display.Time(d.Published))
	t.add("Bundle size", display.Size(bytes))
	def := d.Definition
	t.add("Definition", display.Dash(strings.TrimSpace(strings.Join([]string{def.OSType, def.OSState, def.Generation, def.Architecture}, " "))))
	if d.Encrypted {
		t.add("Encrypted", "in its cluster; this bundle is plaintext")
	}
	if d.Settings.ExcludeFromLatest {
		t.add("Latest", "excluded")
	}
	if d.Settings.EndOfLife != nil {
		t.add("End of life", display.Time(*d.Settings.EndOfLife))
	}
	for _, key := range slices.Sorted(maps.Keys(d.Settings.Tags)) {
		t.add("Tag", key+"="+d.Settings.Tags[key])
	}
	for _, disk := range d.Disks {
		text := display.Size(disk.Size) + ", root " + disk.Root.Short()
		if disk.Base != nil {
			text += ", needs root " + disk.Base.Root.Short()
		}
		t.add("Disk "+disk.Label(), text)
	}
	for _, s := range d.Signatures {
		t.add("Signature", fmt.Sprintf("key %s as %s (not verified)", s.Key(), s.SignedAs))
	}
	return t
}
