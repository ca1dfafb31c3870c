package bundlecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"loggia/agent/localimage"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/bundling"
	"loggia/cmd/loggia/workflow/download"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/diskformat"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/transfer/bundle"
	transfer "loggia/transfer/publish"
	"loggia/transfer/pull"
)

type extractOptions struct {
	out, seed, disk string
	seedFlags       imagefile.Input
	noSync          bool
	as              imagefile.Output
	verify          trust.Options
}

func extractCommand(ui *output.Printer) *cobra.Command {
	var o extractOptions
	cmd := &cobra.Command{
		Use:   "extract FILE",
		Short: "Write a disk of a bundle to a file, without a cluster",
		Args:  cobra.ExactArgs(1),
		Long: `Verify a bundle and write one of its disks to a sparse file, a block device or standard output. Use - to
read standard input. A bundle with a base needs --seed: an unmodified copy of the base's disk, in any format.`,
		Example: `  loggia bundle extract debian.bundle -o disk.raw --verify-key pub.pem
  loggia bundle extract update.bundle -o new.qcow2 --seed old.qcow2`,
	}

	f := cmd.Flags()
	f.StringVarP(&o.out, "output", "o", "", "file or block device to write, or - for standard output"+input.RequiredSuffix)
	f.StringVar(&o.seed, "seed", "", "local image of the bundle's base; may be the output file")
	f.StringVar(&o.disk, "disk", "",
		"os or the LUN of a data disk; for an application, 0 is the package and 1 the configuration (default: the first)")
	f.StringVar(&o.seedFlags.Member, "member", "", "name of the disk in a --seed archive that holds several")
	f.BoolVar(&o.seedFlags.AsIs, "as-is", false, "do not unpack --seed, and accept it even if it does not look like a complete disk")
	f.BoolVar(&o.noSync, "no-sync", false, "skip fsync; a power failure soon afterwards can silently corrupt the file")
	input.AddFormatFlags(cmd, ui, &o.as)
	input.AddTrustFlags(cmd, &o.verify)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmp.Or(o.check(args[0]), o.verify.Load()); err != nil {
			return err
		}
		return extract(cmd.Context(), ui, args[0], o)
	}
	return cmd
}

func (o extractOptions) check(file string) error {
	switch {
	case o.out == "":
		return clierr.Usagef("--output must not be empty; name a file, or - for standard output")
	case o.seed == "" && !o.seedFlags.IsDefault():
		return clierr.Usagef("--member and --as-is apply to --seed, which is not set")
	case o.seed == imagefile.Stdio && file == imagefile.Stdio:
		return clierr.Usagef("the bundle and --seed cannot both come from standard input")
	case isSameFile(o.out, file):
		return clierr.Usagef("--output %q is the bundle itself; choose another name", o.out)
	case imagefile.IsDevice(o.out) && isSameFile(o.out, o.seed):
		return clierr.Usagef("--seed %q: a device cannot be updated in place; write to another device or a file", o.seed)
	}
	return nil
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

func extract(ctx context.Context, ui *output.Printer, file string, o extractOptions) error {
	started := time.Now()
	tempDir := imagefile.TempDirFor(o.out)
	if o.out == imagefile.Stdio {
		tempDir = ""
	}
	b, closeBundle, err := openBundle(ctx, ui, file, tempDir)
	if err != nil {
		return err
	}
	defer closeBundle()
	if err := o.as.Resolve(o.out, b.App != nil); err != nil {
		return err
	}

	if err := verifyBundle(ui, b, o.verify, b.Source()); err != nil {
		return err
	}
	d, err := b.Find(o.disk)
	if err != nil {
		return err
	}
	if b.App != nil && !o.as.Is(diskformat.OutputRaw) {
		return clierr.Usagef("--format %s: the bundle holds an application, whose files are not disks", o.as.Format)
	}

	var seed transfer.Source
	var seedFile *diskformat.FileMap
	var closeSeed func()
	if o.seed != "" {
		older, err := openSeed(ctx, ui, b, d, o)
		if err != nil {
			return fmt.Errorf("--seed: %w", err)
		}
		closeSeed = sync.OnceFunc(func() { older.Close() })
		defer closeSeed()
		seed = older
		if b.App != nil || !older.Image.Unpacked { // sharing with a temporary file saves nothing
			seedFile = diskformat.MapFile(older.Disk)
		}
		if d.Base == nil {
			ui.Warn("the bundle holds the whole disk, so --seed is not used")
		}
	}

	return b.Extract(ctx, d, seed, func(disk *bundle.Disk) error {
		if err := o.as.Prepare(ctx, ui, o.out, disk, d.Root, d.Size); err != nil {
			return err
		}

		bars := progress.NewBoard(ui.Err)
		opts := pull.Options{
			Root:    d.Root,
			Out:     o.out,
			TempDir: tempDir,
			NoSync:  o.noSync,
			Progress: func(p pull.Progress) {
				bars.Set(progress.Bar{Name: "extract", Done: p.Done(), Total: p.Total, Complete: p.Total == 0}.WithRate(started))
			},
		}
		opts.SeedDone = closeSeed
		if d.Base != nil && o.out != imagefile.Stdio { // with a seed, a stream would need a temporary file
			opts.Seed = seed
			opts.SeedFile = seedFile
			opts.Known = disk.BaseChunks()
		}
		o.as.Apply(&opts, v1.Version{Published: b.Published, Encrypted: b.Encrypted}, d.Root)

		p, err := download.Run(ctx, ui.Out, disk, opts)
		bars.Close()
		if err == nil {
			imagefile.WarnAfterWrite(ui, o.out)
			var shared string
			if p.Shared > 0 {
				shared = " (" + printable.Size(p.Shared) + " shared with the seed)"
			}
			fmt.Fprintf(ui.Err, "%s: disk %s of %s, %s of data verified in %s%s\n", o.out, d.Label(), b.Name, printable.Size(p.Total),
				time.Since(started).Round(10*time.Millisecond), shared)
		}
		return err
	})
}

func openSeed(ctx context.Context, ui *output.Printer, b *bundling.Bundle, d bundling.Disk, o extractOptions) (localimage.Disk, error) {
	if b.App != nil {
		return localimage.OpenBlob(o.seed)
	}
	seed, err := imagefile.OpenSeed(ctx, ui, o.seed, o.seedFlags, d.Label())
	if err != nil {
		return seed, err
	}
	if err := o.as.CheckOverwrite(o.out, o.seed, seed); err != nil {
		return seed, errors.Join(err, seed.Close())
	}
	return seed, nil
}
