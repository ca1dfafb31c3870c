package oci

import (
	"bytes"
	"io"
	"testing"

	"loggia/api/fileserver"
	"loggia/internal/feedformat"
	"loggia/testing/harness/seeded"
)

func TestLayerKeepsTheFramesOfItsDisk(t *testing.T) {
	const frameSize = 1000
	random := seeded.Rand(t)
	disk := make([]byte, 40*512)
	for i := range disk {
		disk[i] = byte(random.Uint32())
	}
	// In place of compressed data, a frame of this file holds the complement of its bytes.
	complement := func(p []byte) {
		for i := range p {
			p[i] ^= 0xff
		}
	}
	qcow2 := fileserver.File{ReaderAt: bytes.NewReader(disk), Size: int64(len(disk))}
	qcow2.ReadFrames = func(p []byte, offset int64) (int, []fileserver.Frame, error) {
		n := copy(p, disk[offset:offset+int64(min(len(p), frameSize))]) // panics outside the file
		complement(p[:n])
		return n, []fileserver.Frame{{Length: n, Stored: n}}, nil
	}
	layer := layerAround(qcow2)
	want, err := io.ReadAll(io.NewSectionReader(feedformat.Layer(qcow2, qcow2.Size), 0, layer.Size))
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range []int{1, 511, 1024, 1025, 4096, len(want)} {
		var got []byte
		inFrames := 0
		for len(got) < len(want) {
			block := make([]byte, min(1+random.IntN(limit), len(want)-len(got)))
			n, frames, err := layer.ReadFrames(block, int64(len(got)))
			if n == 0 || err != nil {
				t.Fatalf("at %d: %d bytes, %v", len(got), n, err)
			}
			for _, f := range frames {
				complement(block[f.Offset:][:f.Stored])
				inFrames += f.Length
			}
			got = append(got, block[:n]...)
		}
		if !bytes.Equal(got, want) || inFrames != len(disk) {
			t.Errorf("reads of up to %d bytes: equal: %v, with %d of %d bytes in frames", limit, bytes.Equal(got, want), inFrames, len(disk))
		}
	}
}
