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

	"loggia/testing/harness/disks"
)

const (
	smallUpdate = "small"
	changeBytes = 6000
	blockBytes  = 4 << 20
	minMiB      = 16
)

// update is a pair of disks.
type update struct {
	name string
	// key changes with the content of the new disk.
	key func() (string, error)
	// writeOld creates a file with the old disk, and apply turns that file into the new disk.
	writeOld, apply func(ctx context.Context, file string) error
}

func (u update) String() string { return u.name }

func (o options) updates() []update {
	before, after := filepath.Join(o.images, "v1.raw"), filepath.Join(o.images, "v2b.raw")
	return []update{{
		name: "debian",
		key: func() (string, error) {
			info, err := os.Stat(after)
			if err != nil {
				return "", err
			}
			return fmt.Sprint(info.ModTime().Unix()), nil
		},
		writeOld: func(ctx context.Context, file string) error { return copySparse(ctx, before, file) },
		apply:    func(ctx context.Context, file string) error { return copySparse(ctx, after, file) },
	}, {
		name:     smallUpdate,
		key:      func() (string, error) { return fmt.Sprint(o.mib), nil },
		writeOld: func(_ context.Context, file string) error { return writeSynthetic(file, o.mib<<20) },
		apply: func(_ context.Context, file string) error {
			return disks.Overwrite(file, disks.Extent{Offset: o.mib << 19, Length: changeBytes}, 0)
		},
	}}
}

func copySparse(ctx context.Context, from, to string) error {
	return runCommand(exec.CommandContext(ctx, "cp", "--sparse=always", from, to))
}

// writeSynthetic writes a disk without holes or equal chunks, which compresses to about 20%. Each block repeats a random
// pattern, and has 4 other random bytes in every 2 KiB.
func writeSynthetic(file string, size int64) (err error) {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	const patternBytes, stride, noiseBytes = 40009, 2048, 4
	stream := disks.Stream(1)
	block, random := make([]byte, blockBytes), make([]byte, patternBytes+blockBytes/stride*noiseBytes)
	for left := size; left > 0; left -= blockBytes {
		if _, err := io.ReadFull(stream, random); err != nil {
			return err
		}
		for at := 0; at < blockBytes; at += patternBytes {
			copy(block[at:], random[:patternBytes])
		}
		for i := range blockBytes / stride {
			copy(block[i*stride:], random[patternBytes+i*noiseBytes:][:noiseBytes])
		}
		if _, err := f.Write(block[:min(left, blockBytes)]); err != nil {
			return err
		}
	}
	return nil
}

// withChange calls fn while 6 KB of a disk are overwritten, at a place that depends on n.
func withChange(file string, n int, fn func() error) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	at, data := info.Size()/8*int64(n), bytes.Repeat([]byte{byte(n)}, changeBytes)
	if err := swapBytes(file, at, data); err != nil {
		return err
	}
	return errors.Join(fn(), swapBytes(file, at, data))
}

// swapBytes exchanges data with the bytes at an offset of a file.
func swapBytes(file string, at int64, data []byte) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	replacement := bytes.Clone(data)
	if _, err = f.ReadAt(data, at); err == nil {
		_, err = f.WriteAt(replacement, at)
	}
	return errors.Join(err, f.Close())
}
