// Package imagefile opens local disk images, and checks and formats those that are written.
package imagefile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"loggia/agent/localimage"
	"loggia/diskformat"
	"loggia/internal/checksum"
	"loggia/internal/clierr"
	"loggia/internal/progress"
	"loggia/internal/remedy"
	"loggia/internal/terminal"
	"loggia/internal/textinput"
	"loggia/transfer/image"
)

// Stdio is the file name of standard input and standard output.
const Stdio = localimage.Stdin

const FormatsHelp = `The image may be raw, qcow2, VHD, VHDX, VMDK or VDI. It may be in a tar, zip or OVA archive, and
compressed with xz, gzip, zstd, bzip2 or lz4.`

// Input says how a local image is read.
type Input struct {
	Format, Member string
	Checksum       Checksum
	AsIs           bool
	Force          bool // read a disk that is open for writing
	// Progress, if set, gets the bytes that have been read while a file is verified or unpacked. A total of 0 is unknown.
	Progress func(done, total int64)
}

// IsDefault reports whether nothing is said about how the image is read.
func (in Input) IsDefault() bool {
	return in.Format == "" && in.Member == "" && in.Checksum == "" && !in.AsIs && !in.Force
}

// Open opens one disk of a local image. The argument which selects the disk, as in localimage.Select.
func Open(ctx context.Context, log progress.Log, path string, in Input, which string) (localimage.Disk, error) {
	disks, err := OpenDisks(ctx, log, path, in)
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
func OpenSeed(ctx context.Context, log progress.Log, path string, in Input, which string) (localimage.Disk, error) {
	in.Force = true                     // a pull verifies every byte that it takes from a seed
	in.AsIs = in.AsIs || IsDevice(path) // it may hold anything, such as a stale partition table
	return Open(ctx, log, path, in, which)
}

// OpenDisks opens all disks of a local image, shows the progress and prints the image's warnings.
func OpenDisks(ctx context.Context, log progress.Log, path string, in Input) ([]localimage.Disk, error) {
	format := diskformat.Format(in.Format)
	if format != diskformat.Auto && !format.Readable() {
		return nil, clierr.Usagef("%s %q: must be raw, qcow2, vhd, vhdx, vmdk or vdi", remedy.Format, format)
	}
	if path == Stdio && terminal.IsTerminal(os.Stdin) {
		return nil, clierr.Usagef("standard input is a terminal; pipe an image into it or name a file")
	}
	sum, err := in.Checksum.Of(filepath.ToSlash(path))
	if err != nil {
		return nil, err
	}
	if err := in.CheckNotWritten(path); err != nil {
		return nil, err
	}

	var b *progress.Board // only if there is something to show
	started := time.Now()
	disks, err := localimage.Open(ctx, path, image.Options{
		Format:   format,
		AsIs:     in.AsIs,
		Member:   in.Member,
		Checksum: sum,
		Progress: func(done, total int64) {
			if b == nil {
				b = progress.NewBoard(log.Display())
			}
			b.Set(progress.Bar{Name: "read", Done: done, Total: total}.WithRate(started))
			if in.Progress != nil {
				in.Progress(done, total)
			}
		},
	})
	if b != nil {
		b.Close()
	}
	if err != nil {
		return nil, err
	}
	for _, warning := range disks[0].Image.Warnings {
		log.Warnf("%s: %s", path, warning)
	}
	for i, guard := range disks[0].Image.Guards {
		if isExtent := i > 0; !isExtent {
			continue
		}
		if err := in.CheckNotWritten(guard.Path()); err != nil {
			return nil, errors.Join(err, disks[0].Image.Close())
		}
	}
	return disks, nil
}

// Checksum is ALGORITHM:HEX, or the text of a checksum list, which may be a single digest.
type Checksum string

// ParseChecksum takes a digest, a list, or the path of a list. It reads that file at once, because a pipe can be read
// only once. It rejects an empty value, so that an unset shell variable cannot turn the check off.
func ParseChecksum(s string) (Checksum, error) {
	text := textinput.Trim(s)
	_, digestErr := checksum.Parse(text)
	if _, listErr := checksum.ParseList([]byte(text)); digestErr == nil || listErr == nil {
		return Checksum(text), nil
	}
	if strings.Contains(s, "://") {
		return "", errors.New("must not be a URL; download the checksum list and name its file")
	}
	list, err := textinput.ReadFile(s)
	if err != nil {
		return "", fmt.Errorf("must be 64 or 128 hex digits, optionally after sha256: or sha512:, or a file with a checksum list (%w)", err)
	}
	_, err = checksum.ParseList(list)
	return Checksum(list), err
}

// Of returns the checksum of a file as ALGORITHM:HEX, or "" if there is none. file is a slash-separated path.
func (v Checksum) Of(file string) (string, error) {
	if _, err := checksum.Parse(string(v)); err == nil || v == "" {
		return string(v), nil
	}
	list, _ := checksum.ParseList([]byte(v)) // checked by ParseChecksum
	sum, err := list.Find(file)
	if err != nil {
		return "", clierr.Usagef("%s: %w; or give the file's SHA-256 or SHA-512 itself", remedy.Checksum, err)
	}
	return sum.Algorithm + ":" + sum.Hex, nil
}
