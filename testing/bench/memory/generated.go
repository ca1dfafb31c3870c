package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"

	"loggia/diskformat"
	"loggia/transfer/codec"
)

// generatedDisk is a disk without holes or repeated chunks that compresses to about 25%. Its bytes follow from the
// seed, so neither the disk nor a pulled copy has to be stored.
type generatedDisk struct {
	seed uint64
	size int64 // a multiple of generatedBlock
}

const generatedBlock = 64 << 10

var generatedFiller = bytes.Repeat([]byte("0123456789abcdef"), generatedBlock/16)

// block fills b with the block of that number. Each 64 bytes begin with 14 random ones, so that the chunker's window
// never repeats, and chunks have their usual sizes.
func (d generatedDisk) block(b []byte, number int64) {
	copy(b, generatedFiller)
	random := rand.NewPCG(d.seed, uint64(number))
	for at := 0; at < generatedBlock; at += 64 {
		binary.LittleEndian.PutUint64(b[at:], random.Uint64())
		binary.LittleEndian.PutUint64(b[at+6:], random.Uint64())
	}
}

func (d generatedDisk) ReadAt(p []byte, off int64) (n int, err error) {
	var block [generatedBlock]byte
	for n < len(p) && off < d.size {
		d.block(block[:], off/generatedBlock)
		copied := copy(p[n:], block[off%generatedBlock:])
		n, off = n+copied, off+int64(copied)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (d generatedDisk) Size() int64 { return d.size }

// writeQCOW2 stores the disk as a compressed qcow2, which a publish reads in place.
func (d generatedDisk) writeQCOW2(ctx context.Context, file string) (err error) {
	disk, err := diskformat.Blob(d)
	if err != nil {
		return err
	}
	workers := runtime.GOMAXPROCS(0)
	encoder, err := codec.NewEncoder(workers, diskformat.QCOW2Cluster)
	if err != nil {
		return err
	}
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := diskformat.PackQCOW2(ctx, f, disk, encoder, workers)
	if err != nil {
		return err
	}
	return f.Truncate(size)
}

// comparison is a writer that fails unless it gets the bytes of a disk.
type comparison struct {
	disk     generatedDisk
	compared int64
	want     []byte
}

func (c *comparison) Write(p []byte) (int, error) {
	c.want = append(c.want[:0], p...)
	if _, err := c.disk.ReadAt(c.want, c.compared); err != nil {
		return 0, fmt.Errorf("got more than the disk's %d bytes", c.disk.size)
	}
	if !bytes.Equal(p, c.want) {
		return 0, fmt.Errorf("the %d bytes at %d differ from the disk", len(p), c.compared)
	}
	c.compared += int64(len(p))
	return len(p), nil
}

// complete returns an error unless the whole disk has been written.
func (c *comparison) complete() error {
	if c.compared != c.disk.size {
		return fmt.Errorf("got %d of the disk's %d bytes", c.compared, c.disk.size)
	}
	return nil
}
