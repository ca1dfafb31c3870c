package stream_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"loggia/transfer/codec"
	"loggia/transfer/codec/stream"
)

// sampleContent is what xz, gzip, zstd, bzip2 and lz4 compressed into the files in testdata.
// The tests tagged full run those tools with many more options.
func sampleContent() (b []byte) {
	for i := range byte(16) {
		noise := sha256.Sum256([]byte{i})
		b = append(b, noise[:]...)
	}
	for i := range 90 {
		b = fmt.Appendf(b, "line %d of %s, %d\n", i, strings.Repeat("ab", i%23), i%7)
	}
	return b
}

func TestSamples(t *testing.T) {
	want := sampleContent()
	for name, kind := range map[string]stream.Kind{"blocks.xz": stream.XZ, "sha256.xz": stream.XZ, "crc32.xz": stream.XZ,
		"sample.gz": stream.Gzip, "sample.zst": stream.Zstd, "sample.bz2": stream.Bzip2, "sample.lz4": stream.LZ4} {
		t.Run(name, func(t *testing.T) {
			file, err := os.ReadFile("testdata/" + name)
			if err != nil || stream.Detect(file) != kind {
				t.Fatalf("not detected as %s: %v", kind, err)
			}
			decompress := func(from ...io.Reader) ([]byte, error) {
				r, err := stream.NewReader(kind, io.MultiReader(from...))
				if err != nil {
					return nil, err
				}
				defer r.Close()
				return io.ReadAll(r)
			}
			read := func(parts ...[]byte) ([]byte, error) { return decompress(bytes.NewReader(slices.Concat(parts...))) }
			if got, err := read(file, file, make([]byte, 512)); err != nil || !bytes.Equal(got, slices.Concat(want, want)) {
				t.Errorf("two members and padding: %d bytes, %v", len(got), err)
			}
			if _, err := read(file, []byte("trailing data")); !errors.Is(err, codec.ErrCorrupt) {
				t.Errorf("trailing data: %v", err)
			}
			broken := errors.New("read error")
			if _, err := decompress(bytes.NewReader(file[:100]), iotest.ErrReader(broken)); !errors.Is(err, broken) {
				t.Errorf("a failing source: %v", err)
			}
			for at := range file {
				if at > 40 && at < len(file)-60 && at%11 != 0 { // all of the headers and trailers, a sample of the rest
					continue
				}
				if got, err := read(file[:at]); at > 0 && err == nil && !bytes.Equal(got, want) {
					t.Errorf("truncated to %d bytes: no error, and %d of %d bytes", at, len(got), len(want))
				}
				if got, err := read(file[:at], []byte{file[at] ^ 4}, file[at+1:]); err == nil && !bytes.Equal(got, want) {
					t.Errorf("byte %d changed: no error, and wrong content", at)
				}
			}
		})
	}
}
