package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/bundling"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/localimage"
	"loggia/diskformat"
	transfer "loggia/transfer/publish"
	"loggia/transfer/pull"
)

type extractOptions struct {
	out, seed, disk string
	seedFlags       imageFlags
	noSync          bool
	as              outputFlags
	verify          verifyFlags
}

func (c bundleCommands) extractCommand() *cobra.Command {
	var o extractOptions
	cmd := &cobra.Command{Use: "extract FILE", Short: "Write a disk of a bundle to a file, without a cluster", Args: cobra.ExactArgs(1),
		Long: `Verify a bundle and write one of its disks to a sparse file, a block device or standard output. Use - to
read standard input. A bundle with a base needs --seed: an unmodified copy of the base's disk, in any format.`,
		Example: `  loggia bundle extract debian.bundle -o disk.raw --verify-key pub.pem
  loggia bundle extract update.bundle -o new.qcow2 --format qcow2 --seed old.qcow2`}
	f := cmd.Flags()
	f.StringVarP(&o.out, "output", "o", "", "file or block device to write, or - for standard output"+requiredSuffix)
	f.StringVar(&o.seed, "seed", "", "local image of the bundle's base; may be the output file")
	f.StringVar(&o.disk, "disk", "",
		"os or the LUN of a data disk; for an application, 0 is the package and 1 the configuration (default: the first)")
	f.StringVar(&o.seedFlags.member, "member", "", "name of the disk in a --seed archive that holds several")
	f.BoolVar(&o.seedFlags.asIs, "as-is", false, "do not unpack --seed, and accept it even if it does not look like a complete disk")
	f.BoolVar(&o.noSync, "no-sync", false, "skip fsync; a power failure soon afterwards can silently corrupt the file")
	o.as.add(cmd)
	o.verify.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmp.Or(o.check(args[0]), o.verify.load()); err != nil {
			return err
		}
		if err := o.as.resolve(o.out, cmd.Flags().Changed("format"), c.err); err != nil {
			return err
		}
		return c.extract(cmd.Context(), args[0], o)
	}
	return cmd
}

func (o extractOptions) check(file string) error {
	switch {
	case o.out == "":
		return clierr.Usagef("--output must not be empty; name a file, or - for standard output")
	case o.seed == "" && o.seedFlags != (imageFlags{}):
		return clierr.Usagef("--member and --as-is apply to --seed, which is not set")
	case o.seed == stdio && file == stdio:
		return clierr.Usagef("the bundle and --seed cannot both come from standard input")
	case isSameFile(o.out, file):
		return clierr.Usagef("--output %q is the bundle itself; choose another name", o.out)
	case isDevice(o.out) && isSameFile(o.out, o.seed):
		return clierr.Usagef("--seed %q: a device cannot be updated in place; write to another device or a file", o.seed)
	}
	return nil
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

func (c bundleCommands) extract(ctx context.Context, file string, o extractOptions) error {
	started, tempDir := time.Now(), roomFor(o.out)
	if o.out == stdio {
		tempDir = ""
	}
	b, closeBundle, err := c.open(ctx, file, tempDir)
	if err != nil {
		return err
	}
	defer closeBundle()
	if err := c.verifyBundle(b, o.verify, b.Source()); err != nil {
		return err
	}
	d, err := b.Find(o.disk)
	if err != nil {
		return err
	}
	if b.App != nil && !o.as.is(diskformat.OutputRaw) {
		return clierr.Usagef("--format %s: the bundle holds an application, whose files are not disks", o.as.format)
	}
	var seed transfer.Source
	var closeSeed func()
	if o.seed != "" {
		older, err := c.openSeed(ctx, b, d, o)
		if err != nil {
			return fmt.Errorf("--seed: %w", err)
		}
		closeSeed = sync.OnceFunc(func() { older.Close() })
		defer closeSeed()
		if seed = older; d.Base == nil {
			c.warn("the bundle holds the whole disk, so --seed is not used")
		}
	}
	o.as.warnAboutSize(d.Size, c.err)
	return b.Extract(ctx, d, seed, func(disk pull.Source) error {
		progress := newBoard(c.err)
		opts := pull.Options{Root: d.Root, Out: o.out, TempDir: tempDir, NoSync: o.noSync, Progress: func(p pull.Progress) {
			progress.set(bar{name: "extract", done: p.Done(), total: p.Total})
		}}
		opts.SeedDone = closeSeed
		o.as.apply(&opts, v1.Version{Published: b.Published}, d.Root)
		p, err := pullCommands(c).runPull(ctx, disk, opts)
		if progress.close(); err == nil {
			fmt.Fprintf(c.err, "%s: disk %s of %s, %s of data verified in %s\n", o.out, d.Label(), b.Name, display.Size(p.Total),
				time.Since(started).Round(10*time.Millisecond))
		}
		return err
	})
}

func (c bundleCommands) openSeed(ctx context.Context, b *bundling.Bundle, d bundling.Disk, o extractOptions) (localimage.Disk, error) {
	if b.App != nil {
		return localimage.OpenBlob(o.seed)
	}
	o.seedFlags.asIs = o.seedFlags.asIs || isDevice(o.seed)
	seed, err := c.openImage(ctx, o.seed, o.seedFlags, d.Label())
	if err != nil {
		return seed, err
	}
	if err := o.as.checkOverwrite(o.out, o.seed, seed); err != nil {
		return seed, errors.Join(err, seed.Close())
	}
	return seed, nil
}
