// Package imagefile has the flags that say how a local disk image is read and written.
package imagefile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/agent/localimage"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/progress"
	"loggia/diskformat"
	"loggia/internal/checksum"
	"loggia/internal/clierr"
	"loggia/internal/textinput"
	"loggia/transfer/image"
)

// Stdio is the file name of standard input and standard output.
const Stdio = localimage.Stdin

const FormatsHelp = `The image may be raw, qcow2, VHD, VHDX, VMDK or VDI. It may be in a tar, zip or OVA archive, and
compressed with xz, gzip, zstd, bzip2 or lz4.`

// InputFlags select how a local image is read.
type InputFlags struct {
	Format, Member string
	Checksum       checksumValue
	AsIs           bool

	isSeed bool // the image is a seed; it may be in use, since a pull verifies every byte taken from it
}

func (i *InputFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&i.Format, "format", "", "require this disk format: raw, qcow2, vhd, vhdx, vmdk or vdi (default: detect)")
	i.AddForImport(cmd)
}

func (i *InputFlags) AddForImport(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&i.AsIs, "as-is", false, "do not unpack the file, and accept it even if it does not look like a complete disk")
	f.StringVar(&i.Member, "member", "", "name of the disk in an archive that holds several")
	f.Var(&i.Checksum, "checksum", "verify the file as downloaded: its SHA-256 or SHA-512, or a file that lists it, such as SHA256SUMS")
}

// Open opens one disk of a local image. The argument which selects the disk, as in localimage.Select.
func Open(ctx context.Context, ui *output.Printer, path string, flags InputFlags, which string) (localimage.Disk, error) {
	disks, err := OpenDisks(ctx, ui, path, flags)
	if err != nil {
		return localimage.Disk{}, err
	}
	disk, err := localimage.Select(disks, which)
	if err != nil {
		return disk, fmt.Errorf("%s: %w", path, err)
	}
	return disk, nil
}

// OpenSeed is Open for an older image whose data a pull reuses.
func OpenSeed(ctx context.Context, ui *output.Printer, path string, flags InputFlags, which string) (localimage.Disk, error) {
	flags.isSeed = true
	flags.AsIs = flags.AsIs || IsDevice(path) // it may hold anything, such as a stale partition table
	return Open(ctx, ui, path, flags, which)
}

// OpenDisks opens all disks of a local image, shows the progress and prints the image's warnings.
func OpenDisks(ctx context.Context, ui *output.Printer, path string, flags InputFlags) ([]localimage.Disk, error) {
	format := diskformat.Format(flags.Format)
	if format != diskformat.Auto && !format.Readable() {
		return nil, clierr.Usagef("--format %q: must be raw, qcow2, vhd, vhdx, vmdk or vdi", format)
	}
	if path == Stdio && output.IsTerminal(os.Stdin) {
		return nil, clierr.Usagef("standard input is a terminal; pipe an image into it or name a file")
	}
	sum, err := flags.Checksum.Of(filepath.ToSlash(path))
	if err != nil {
		return nil, err
	}
	if !flags.isSeed {
		WarnIfWritten(ui, path)
	}

	var b *progress.Board // only if there is something to show
	started := time.Now()
	disks, err := localimage.Open(ctx, path, image.Options{
		Format:   format,
		AsIs:     flags.AsIs,
		Member:   flags.Member,
		Checksum: sum,
		Progress: func(done, total int64) {
			if b == nil {
				b = progress.NewBoard(ui.Err)
			}
			b.Set(progress.Bar{Name: "read", Done: done, Total: total}.WithRate(started))
		},
	})
	if b != nil {
		b.Close()
	}
	if err != nil {
		return nil, err
	}
	for _, warning := range disks[0].Image.Warnings {
		fmt.Fprintf(ui.Err, "warning: %s: %s\n", path, warning)
	}
	for i, guard := range disks[0].Image.Guards {
		if isExtent := i > 0; isExtent && !flags.isSeed {
			WarnIfWritten(ui, guard.Path())
		}
	}
	return disks, nil
}

// checksumValue is --checksum: ALGORITHM:HEX, or the text of a checksum list, which may be a single digest.
// It rejects an empty value, so that an unset shell variable cannot turn the check off.
type checksumValue string

func (v *checksumValue) String() string { return string(*v) }

func (v *checksumValue) Type() string { return "string" }

// Set reads a list file at once, because a pipe can be read only once.
func (v *checksumValue) Set(s string) error {
	text := textinput.Trim(s)
	_, digestErr := checksum.Parse(text)
	if _, listErr := checksum.ParseList([]byte(text)); digestErr == nil || listErr == nil {
		*v = checksumValue(text)
		return nil
	}
	if strings.Contains(s, "://") {
		return errors.New("must not be a URL; download the checksum list and name its file")
	}
	list, err := textinput.ReadFile(s)
	if err != nil {
		return fmt.Errorf("must be 64 or 128 hex digits, optionally after sha256: or sha512:, or a file with a checksum list (%w)", err)
	}
	*v = checksumValue(list)
	_, err = checksum.ParseList(list)
	return err
}

// Of returns the checksum of a file as ALGORITHM:HEX, or "" if the flag was not given. file is a slash-separated path.
func (v *checksumValue) Of(file string) (string, error) {
	if _, err := checksum.Parse(string(*v)); err == nil || *v == "" {
		return string(*v), nil
	}
	list, _ := checksum.ParseList([]byte(*v)) // checked by Set
	sum, err := list.Find(file)
	if err != nil {
		return "", clierr.Usagef("--checksum: %w; or give the file's SHA-256 or SHA-512 itself", err)
	}
	return sum.Algorithm + ":" + sum.Hex, nil
}
