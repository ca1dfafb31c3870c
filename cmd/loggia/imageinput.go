package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/localimage"
	"loggia/diskformat"
	"loggia/transfer/image"
)

// stdio is the file name of standard input and standard output.
const stdio = localimage.Stdin

const imageFormatsHelp = `The image may be raw, qcow2, VHD, VHDX, VMDK or VDI. It may be in a tar, zip or OVA archive, and
compressed with xz, gzip, zstd, bzip2 or lz4.`

// imageFlags select how a local image is read.
type imageFlags struct {
	format, member string
	checksum       checksumValue
	asIs           bool
}

func (i *imageFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&i.format, "format", "", "require this disk format: raw, qcow2, vhd, vhdx, vmdk or vdi (default: detect)")
	i.addForImport(cmd)
}

func (i *imageFlags) addForImport(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&i.asIs, "as-is", false, "do not unpack the file, and accept it even if it does not look like a complete disk")
	f.StringVar(&i.member, "member", "", "name of the disk in an archive that holds several")
	f.Var(&i.checksum, "checksum", "verify the file as downloaded: its SHA-256 or SHA-512, or a file that lists it, such as SHA256SUMS")
}

// openImage opens one disk of a local image. See localimage.Select for which.
func (c *cli) openImage(ctx context.Context, path string, flags imageFlags, which string) (localimage.Disk, error) {
	disks, err := c.openDisks(ctx, path, flags)
	if err != nil {
		return localimage.Disk{}, err
	}
	disk, err := localimage.Select(disks, which)
	if err != nil {
		return disk, fmt.Errorf("%s: %w", path, err)
	}
	return disk, nil
}

// openDisks opens all disks of a local image, shows the progress and prints the image's warnings.
func (c *cli) openDisks(ctx context.Context, path string, flags imageFlags) ([]localimage.Disk, error) {
	format := diskformat.Format(flags.format)
	if format != diskformat.Auto && !format.Readable() {
		return nil, clierr.Usagef("--format %q: must be raw, qcow2, vhd, vhdx, vmdk or vdi", format)
	}
	if path == stdio && isTerminal(os.Stdin) {
		return nil, clierr.Usagef("standard input is a terminal; pipe an image into it or name a file")
	}
	sum, err := flags.checksum.of(filepath.ToSlash(path))
	if err != nil {
		return nil, err
	}
	var b *board // only if there is something to show
	started := time.Now()
	disks, err := localimage.Open(ctx, path, image.Options{
		Format: format, AsIs: flags.asIs, Member: flags.member, Checksum: sum,
		Progress: func(done, total int64) {
			if b == nil {
				b = newBoard(c.err)
			}
			shown := bar{name: "read", done: done, total: total}
			shown.pace(time.Since(started))
			b.set(shown)
		},
	})
	if b != nil {
		b.close()
	}
	if err != nil {
		return nil, err
	}
	for _, warning := range disks[0].Image.Warnings {
		fmt.Fprintf(c.err, "warning: %s: %s\n", path, warning)
	}
	return disks, nil
}
