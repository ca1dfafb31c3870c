package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/disks"
)

// zstd measures the making of patches for the Debian images.
func (b *bench) zstd(ctx context.Context, dir string) error {
	for _, c := range []struct{ job, image string }{{"patch for the rebuild", "v2"}, {"patch for the upgrade", "v2b"}} {
		r, err := zstdPatch(ctx, dir, b.image("v1"), b.image(c.image))
		if err != nil {
			return err
		}
		r.Job = c.job
		b.keep(r)
	}
	return nil
}

// zstdPatch makes a patch. zstd accepts no base above 2 GiB, so it gets the images without their blocks of zeros.
func zstdPatch(ctx context.Context, dir, before, after string) (result, error) {
	base := filepath.Join(dir, "base")
	changed := filepath.Join(dir, "changed")
	patch := filepath.Join(dir, "patch")
	if err := errors.Join(withoutZeros(before, base), withoutZeros(after, changed)); err != nil {
		return result{}, err
	}
	cost, err := measure.Probe{}.Run(ctx, exec.Command("zstd", "-3", "-q", "-f", "--long=31", "--patch-from", base, changed, "-o", patch))
	if err != nil {
		return result{}, err
	}
	info, err := os.Stat(patch)
	if err != nil {
		return result{}, err
	}
	return result{Program: "zstd -3 --patch-from", Bytes: info.Size(), Cost: cost}, nil
}

func withoutZeros(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(out, 1<<20)
	defer func() { err = errors.Join(err, w.Flush(), out.Close()) }()
	var block, zeros [4096]byte
	return disks.Data(in, func(e disks.Extent) error {
		r := bufio.NewReaderSize(io.NewSectionReader(in, e.Offset, e.Length), int(min(e.Length, 1<<20)))
		for left := e.Length; left > 0; left -= int64(len(block)) {
			n, err := io.ReadFull(r, block[:min(left, int64(len(block)))])
			if err == nil && !bytes.Equal(block[:n], zeros[:n]) {
				_, err = w.Write(block[:n])
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
