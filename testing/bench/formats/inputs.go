package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/disks"
)

const pieceSize = 8 << 20

// conversions are scripts that write the raw disk $IN to $OUT in another format.
var conversions = map[string]string{
	"qcow2":         `qemu-img convert -f raw -O qcow2 "$IN" "$OUT"`,
	"deflate-qcow2": `qemu-img convert -f raw -O qcow2 -c -W "$IN" "$OUT"`,
	"zstd-qcow2":    `qemu-img convert -f raw -O qcow2 -c -W -o compression_type=zstd "$IN" "$OUT"`,
	"vhd":           `qemu-img convert -f raw -O vpc -o force_size "$IN" "$OUT"`,
	"vhdx":          `qemu-img convert -f raw -O vhdx "$IN" "$OUT"`,
	"vdi":           `qemu-img convert -f raw -O vdi "$IN" "$OUT"`,
	"vmdk":          `qemu-img convert -f raw -O vmdk -o subformat=streamOptimized "$IN" "$OUT"`,
	"tar":           `tar -cf "$OUT" -C "${IN%/*}" "${IN##*/}"`,
	"zip":           `zip -q -1 -j "$OUT" "$IN"`,
}

// compressors are filters whose outputs can be concatenated.
var compressors = map[string]string{
	"xz":  "xz -T2 -0 --block-size=24MiB", // the blocks of xz -6, in 10% of its time
	"gz":  "gzip -1",
	"zst": "zstd -q",
	"bz2": "bzip2 -1",
	"lz4": "lz4 -q",
}

// inputs makes the input files on first use, and keeps them for later runs. A name is DISK.FORMAT.
type inputs struct{ image, dir string }

func newInputs(image string) (inputs, error) {
	info, err := os.Stat(image)
	if err != nil {
		return inputs{}, err
	}
	in := inputs{image, filepath.Join(filepath.Dir(image), "formats", fmt.Sprint(info.ModTime().Unix()))}
	return in, os.MkdirAll(in.dir, 0o755)
}

// shell returns a command that runs a script with further environment variables.
func shell(script string, env ...string) *exec.Cmd {
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
	cmd.Env = append(os.Environ(), env...)
	return cmd
}

func execute(ctx context.Context, cmd *exec.Cmd) error {
	_, err := measure.Probe{}.Run(ctx, cmd)
	return err
}

// stage copies an input file into dir, and returns the copy's path. Holes stay holes.
func (in inputs) stage(ctx context.Context, name, dir string) (string, error) {
	kept, err := in.path(ctx, name)
	if err != nil {
		return "", err
	}
	staged := filepath.Join(dir, name)
	return staged, execute(ctx, exec.Command("cp", kept, staged))
}

func (in inputs) path(ctx context.Context, name string) (string, error) {
	path := filepath.Join(in.dir, name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	fmt.Fprintln(os.Stderr, "making", path)
	partial := path + ".partial"
	if err := os.RemoveAll(partial); err != nil {
		return "", err
	}
	if err := in.build(ctx, name, partial); err != nil {
		return "", fmt.Errorf("make %s: %w", name, err)
	}
	return path, os.Rename(partial, path)
}

func (in inputs) build(ctx context.Context, name, out string) error {
	disk, format, _ := strings.Cut(name, ".")
	from, script := disk+".raw", conversions[format]
	switch {
	case name == "debian.raw": // 256 MiB of data in 8 extents
		return in.sample(out, 1<<30, 32, func(i int64) int64 { return 1<<20 + i/4*(128<<20) + i%4*pieceSize })
	case name == "data.raw":
		return in.sample(out, 8*pieceSize, 8, func(i int64) int64 { return i * pieceSize })
	case name == "random.raw":
		return disks.Random(out, 256<<20, 1)
	case name == "empty.raw":
		return disks.Spread(out, 200<<30, disks.Evenly(1<<30, 1<<20, 1), 1)
	case name == "empty10.raw":
		return disks.Spread(out, 2000<<30, disks.Evenly(1<<30, 1<<20, 1), 1)
	case name == "dense.raw":
		from, script = "random.raw", `cat "$IN"{,,,} >"$OUT"`
	case disk == "data10" && script == "":
		from, script = "data."+format, `for _ in {1..10}; do cat "$IN"; done >"$OUT"`
	case script == "":
		script = compressors[format] + ` <"$IN" >"$OUT"`
	}
	from, err := in.path(ctx, from)
	if err != nil {
		return err
	}
	return execute(ctx, shell(script, "IN="+from, "OUT="+out))
}

// sample writes a disk with evenly spaced pieces of the Debian image's data, each at the offset that place returns.
func (in inputs) sample(path string, size, pieces int64, place func(i int64) int64) (err error) {
	image, err := os.Open(in.image)
	if err != nil {
		return err
	}
	defer image.Close()
	full, err := fullPieces(image)
	if err != nil {
		return err
	}
	if int64(len(full)) < pieces {
		return fmt.Errorf("%s has %d pieces of data, and %d are needed", in.image, len(full), pieces)
	}
	out, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	for i := range pieces {
		piece := io.NewSectionReader(image, full[i*int64(len(full))/pieces], pieceSize)
		if _, err := io.Copy(io.NewOffsetWriter(out, place(i)), piece); err != nil {
			return err
		}
	}
	return out.Truncate(size)
}

// fullPieces returns the offsets of the pieces in which at most 2 of 32 probes find only zeros. It leaves out the first piece,
// whose partition table describes a larger disk.
func fullPieces(image io.ReaderAt) (offsets []int64, err error) {
	probe, zeros := make([]byte, 8<<10), make([]byte, 8<<10)
	for start := int64(pieceSize); ; start += pieceSize {
		empty := 0
		for at := start; at < start+pieceSize; at += pieceSize / 32 {
			switch _, err := image.ReadAt(probe, at); {
			case err == io.EOF:
				return offsets, nil
			case err != nil:
				return nil, err
			case bytes.Equal(probe, zeros):
				empty++
			}
		}
		if empty <= 2 {
			offsets = append(offsets, start)
		}
	}
}
