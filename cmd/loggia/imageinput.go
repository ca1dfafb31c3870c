package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"loggia/diskformat"
	"loggia/internal/checksum"
	"loggia/transfer/codec"
	"loggia/transfer/image"
)

// stdio is the file name of standard input and standard output.
const stdio = "-"

const imageFormatsHelp = `The image may be raw, qcow2, VHD, VHDX, VMDK or VDI. It may be in a tar, zip or OVA archive, and
compressed with xz, gzip, zstd, bzip2 or lz4.`

// imageFlags say how an image is read.
type imageFlags struct {
	format, member, checksum string
	asIs                     bool
}

func (i *imageFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&i.format, "format", "", "require this disk format: raw, qcow2, vhd, vhdx, vmdk or vdi (default: detect)")
	i.addForImport(cmd)
}

func (i *imageFlags) addForImport(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&i.asIs, "as-is", false, "do not unpack the file, and accept it even if it does not look like a complete disk")
	f.StringVar(&i.member, "member", "", "name of the disk in an archive that holds several")
	f.Var((*checksumValue)(&i.checksum), "checksum", "verify the file as downloaded: sha256:HEX or sha512:HEX")
}

// checksumValue also rejects an empty value, so that an unset shell variable cannot turn the check off.
type checksumValue string

func (v *checksumValue) String() string { return string(*v) }
func (v *checksumValue) Type() string   { return "string" }

func (v *checksumValue) Set(s string) error {
	*v = checksumValue(s)
	_, err := checksum.Parse(s)
	return err
}

// openDisk is a local disk that knows whether its files have changed since they were opened.
type openDisk struct {
	diskformat.Disk
	guard   *diskformat.Guard   // nil for a pipe
	extents []*diskformat.Guard // of a flat or split VMDK
	image   *image.Image        // nil for an application package
	member  string
	asIs    bool
}

// Check fails if a file changed while it was read.
func (d openDisk) Check() (err error) {
	if d.guard != nil {
		err = d.guard.Check()
	}
	for _, extent := range d.extents {
		err = errors.Join(err, extent.Check())
	}
	return err
}

// Close closes all disks of the image.
func (d openDisk) Close() error {
	if d.image != nil {
		return d.image.Close()
	}
	return d.Disk.Close()
}

// stamp identifies the file. Its size is 0 for a pipe or device, whose content cannot be identified.
func (d openDisk) stamp() diskformat.Stamp {
	if d.guard == nil {
		return diskformat.Stamp{}
	}
	return d.guard.Stamp()
}

// variant distinguishes the disks that one unchanged file can yield. It is empty for a plain image.
func (d openDisk) variant() string {
	s := d.member
	if d.asIs {
		s += "\nas-is"
	}
	for _, extent := range d.extents {
		s += fmt.Sprint("\n", extent.Stamp())
	}
	return s
}

// cacheKey is the stamp under which the disk's chunk list is cached, if the file alone determines it.
func (d openDisk) cacheKey() diskformat.Stamp {
	if d.variant() != "" {
		return diskformat.Stamp{}
	}
	return d.stamp()
}

// openImage opens one disk. Of an OVA with several, it takes the one named by which ("os" or a LUN).
// If which is empty, there must be only one.
func (c *cli) openImage(ctx context.Context, path string, flags imageFlags, which string) (openDisk, error) {
	disks, err := c.openDisks(ctx, path, flags)
	if err != nil {
		return openDisk{}, err
	}
	if len(disks) == 1 || which == "os" {
		return disks[0], nil
	}
	if n, err := strconv.Atoi(which); err == nil && n >= 0 && n < len(disks)-1 {
		return disks[n+1], nil
	}
	defer disks[0].Close()
	return openDisk{}, fmt.Errorf("%s: %w", path, disks[0].image.RequireSingle())
}

// openDisks opens all disks of a local image and prints its warnings.
func (c *cli) openDisks(ctx context.Context, path string, flags imageFlags) ([]openDisk, error) {
	format := diskformat.Format(flags.format)
	if format != diskformat.Auto && !format.Readable() {
		return nil, usageError{fmt.Errorf("--format %q: must be raw, qcow2, vhd, vhdx, vmdk or vdi", format)}
	}
	dec, err := codec.NewDecoder(2)
	if err != nil {
		return nil, err
	}
	var b *board // only if there is something to show
	started := time.Now()
	img, err := loadImage(ctx, path, image.Options{
		Format: format, AsIs: flags.asIs, Member: flags.member, Checksum: flags.checksum, Zstd: dec,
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
	if errors.Is(err, image.ErrNoRoom) {
		err = fmt.Errorf("%w; set TMPDIR to a directory with more space", err)
	}
	if err != nil {
		return nil, err
	}
	if img.Unpacked {
		runtime.GC() // lets the transfer reuse the memory of the decompressor's window
	}
	for _, warning := range img.Warnings {
		fmt.Fprintf(c.err, "warning: %s: %s\n", path, warning)
	}
	disks := make([]openDisk, len(img.Disks))
	for i, d := range img.Disks {
		disks[i] = openDisk{Disk: d.Disk, image: img, member: d.Member, asIs: flags.asIs}
		if len(img.Guards) > 0 {
			disks[i].guard, disks[i].extents = img.Guards[0], img.Guards[1:]
		}
	}
	return disks, nil
}

func loadImage(ctx context.Context, path string, o image.Options) (*image.Image, error) {
	if path == stdio {
		if term.IsTerminal(int(os.Stdin.Fd())) {
			return nil, usageError{errors.New("standard input is a terminal; pipe an image into it or name a file")}
		}
	} else if info, err := os.Stat(path); err != nil || info.Mode().Type() != fs.ModeNamedPipe {
		return image.Load(ctx, path, o)
	}
	// Opening or reading a pipe can block forever. The goroutine keeps the command interruptible.
	r, w := io.Pipe()
	defer r.Close()
	defer context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })()
	go func() { w.CloseWithError(copyPipe(w, path)) }()
	o.Name = filepath.Base(path)
	img, err := image.LoadStream(ctx, r, o)
	if err != nil {
		return nil, fmt.Errorf("open image %s: %w", path, err)
	}
	return img, nil
}

func copyPipe(w io.Writer, path string) (err error) {
	f := os.Stdin
	if path != stdio {
		if f, err = os.Open(path); err != nil {
			return err
		}
		defer f.Close()
	}
	_, err = io.Copy(w, f)
	return err
}
