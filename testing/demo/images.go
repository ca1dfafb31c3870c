package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"loggia/transfer/codec"
	diskimage "loggia/transfer/image"
)

// buildImages writes two ext4 images, v1.raw and v2.raw, from files of the Go installation. The second is built from
// scratch with more files, so the shared content moves to other blocks, as it does in a nightly build.
func buildImages(ctx context.Context, dir string) error {
	mke2fs, err := exec.LookPath("mke2fs")
	if err != nil {
		if mke2fs, err = exec.LookPath("/sbin/mke2fs"); err != nil { // usually not on an unprivileged user's PATH
			return errors.New("mke2fs not found: install e2fsprogs, or use your own image with make demo IMAGE=file")
		}
	}
	out, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("go env GOROOT: %w", err)
	}
	goroot, files := strings.TrimSpace(string(out)), filepath.Join(dir, "files")
	for i, added := range [][]string{{"pkg/tool", "src/net", "src/runtime"}, {"src/go", "src/image"}} {
		for _, tree := range added {
			if err := os.CopyFS(filepath.Join(files, tree), os.DirFS(filepath.Join(goroot, tree))); err != nil {
				return err
			}
		}
		target := filepath.Join(dir, fmt.Sprintf("v%d.raw", i+1))
		cmd := exec.CommandContext(ctx, mke2fs, "-q", "-t", "ext4", "-b", "4096", "-d", files, target, "256M")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("mke2fs: %w: %s", err, out)
		}
	}
	return nil
}

// deriveImages writes the guest bytes of an image in any supported format to v1.raw, and to v2.raw with up to 1 MiB in
// the middle replaced. The source is only read.
func deriveImages(ctx context.Context, source, dir string) error {
	zstd, err := codec.NewDecoder(1)
	if err != nil {
		return err
	}
	disk, err := diskimage.Open(ctx, source, diskimage.Options{Zstd: zstd, TempDir: dir})
	if err != nil {
		return err
	}
	defer disk.Close()
	write := func(name string, patch []byte) (err error) {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		for offset := int64(0); offset < disk.Size(); {
			start, end, err := disk.NextData(offset)
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			offset = min(end, start+64<<20) // small steps, so that an interrupt takes effect soon
			if _, err := io.Copy(io.NewOffsetWriter(f, start), io.NewSectionReader(disk, start, offset-start)); err != nil {
				return err
			}
		}
		if _, err := f.WriteAt(patch, disk.Size()/2); err != nil {
			return err
		}
		return f.Truncate(disk.Size())
	}
	if err := write("v1.raw", nil); err != nil {
		return err
	}
	patch := make([]byte, min(1<<20, disk.Size()/16))
	rand.Read(patch)
	return write("v2.raw", patch)
}
