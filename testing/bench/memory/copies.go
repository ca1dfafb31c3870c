package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"os"

	"loggia/testing/harness/disks"
)

const blockSize = 4096

// fingerprint identifies the content of a disk, so that the original can be deleted before a pull is compared with it.
type fingerprint struct {
	size int64
	crc  uint32 // of the offsets and bytes of all blocks that are not zero
}

func newChecksum() hash.Hash32 { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }

// addBlocks adds consecutive blocks to a fingerprint's checksum.
func addBlocks(sum hash.Hash32, b []byte, at int64) {
	var offset [8]byte
	for i := 0; i < len(b); i += blockSize {
		binary.LittleEndian.PutUint64(offset[:], uint64(at)+uint64(i))
		sum.Write(offset[:])
		sum.Write(b[i:min(i+blockSize, len(b))])
	}
}

// eachNonZero calls fn with the runs of a file's blocks that are not zero, in order, and returns the file's size. fn
// may modify the bytes.
func eachNonZero(ctx context.Context, file string, fn func(b []byte, at int64) error) (int64, error) {
	f, err := os.Open(file)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	buf, zeros := make([]byte, 1<<20), make([]byte, blockSize)
	return info.Size(), disks.Data(f, func(e disks.Extent) error {
		for at, end := e.Offset, e.Offset+e.Length; at < end; at += int64(len(buf)) {
			b := buf[:min(end-at, int64(len(buf)))]
			if _, err := f.ReadAt(b, at); err != nil {
				return err
			}
			for lo := 0; lo < len(b); {
				hi := lo
				for hi < len(b) && !bytes.HasPrefix(zeros, b[hi:min(hi+blockSize, len(b))]) {
					hi = min(hi+blockSize, len(b))
				}
				if hi > lo {
					if err := fn(b[lo:hi], at+int64(lo)); err != nil {
						return err
					}
				}
				lo = hi + blockSize
			}
		}
		return ctx.Err()
	})
}

// writeCopies writes a disk that consists of copies of an image. Each copy has its non-zero byte values rotated by
// another amount, so the copies compress alike and share no chunks.
func writeCopies(ctx context.Context, file, image string, copies int) (_ fingerprint, err error) {
	f, err := os.Create(file)
	if err != nil {
		return fingerprint{}, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sum, start := newChecksum(), int64(0)
	for n := range copies {
		var rotated [256]byte
		for v := 1; v < 256; v++ {
			rotated[v] = byte((v-1+n)%255 + 1)
		}
		size, err := eachNonZero(ctx, image, func(b []byte, at int64) error {
			for i, v := range b {
				b[i] = rotated[v]
			}
			addBlocks(sum, b, start+at)
			_, err := f.WriteAt(b, start+at)
			return err
		})
		if err != nil {
			return fingerprint{}, err
		}
		start += size
	}
	return fingerprint{start, sum.Sum32()}, f.Truncate(start)
}

// check returns an error unless the file has this fingerprint.
func (want fingerprint) check(ctx context.Context, file string) error {
	sum := newChecksum()
	size, err := eachNonZero(ctx, file, func(b []byte, at int64) error {
		addBlocks(sum, b, at)
		return nil
	})
	if got := (fingerprint{size, sum.Sum32()}); err == nil && got != want {
		return fmt.Errorf("%s differs from the published disk: size and checksum are %v, want %v", file, got, want)
	}
	return err
}
