package feedformat_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"loggia/diskformat"
	"loggia/internal/digest"
	"loggia/internal/feedformat"
)

var identity = feedformat.Identity{Image: "Debian_12", Version: "2026.01.5", Architecture: "x64", Created: 1767225600}

// extent is a range of a disk that holds data.
type extent struct{ offset, length int64 }

// patternDisk has the byte 1 + offset % 251 in its extents, and zeros elsewhere.
type patternDisk []extent

func (d patternDisk) ReadAt(p []byte, offset int64) (int, error) {
	clear(p)
	for _, x := range d {
		for at := max(offset, x.offset); at < min(offset+int64(len(p)), x.offset+x.length); at++ {
			p[at-offset] = byte(1 + at%251)
		}
	}
	return len(p), nil
}

func (d patternDisk) qcow2(t *testing.T, size int64) *io.SectionReader {
	t.Helper()
	view, err := diskformat.NewQCOW2View(size, func(add func(at, n int64) error) error {
		for _, x := range d {
			if err := add(x.offset, x.length); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return io.NewSectionReader(view.Reader(d), 0, view.Size())
}

func compute(t *testing.T, id feedformat.Identity, file *io.SectionReader) feedformat.Digests {
	t.Helper()
	d, err := hashInTurns(t.Context(), id, file, file.Size())
	if err != nil {
		t.Fatal(err)
	}
	return *d
}

// hashInTurns uses a limit that is no multiple of the block size.
func hashInTurns(ctx context.Context, id feedformat.Identity, file io.ReaderAt, size int64) (d *feedformat.Digests, err error) {
	h, err := feedformat.NewHasher(id, file, size)
	for d == nil && err == nil {
		d, err = h.Advance(ctx, 5<<20+1)
	}
	return d, err
}

func hashOf(t *testing.T, readers ...io.Reader) digest.Digest {
	t.Helper()
	h := sha256.New()
	if _, err := io.Copy(h, io.MultiReader(readers...)); err != nil {
		t.Fatal(err)
	}
	return digest.Digest(h.Sum(nil))
}

// Clusters have committed these digests and clients have pinned them. A difference is a bug in the code: never update
// testdata/golden.txt.
func TestGolden(t *testing.T) {
	var got strings.Builder
	arm := identity
	arm.Architecture = "Arm64"
	for _, c := range []struct {
		name string
		id   feedformat.Identity
		size int64
		disk patternDisk
	}{
		{"empty", identity, 1 << 20, nil},
		{"partial last cluster", arm, 5<<20 + 512, patternDisk{{0, 5<<20 + 512}}},
		{"sparse", identity, 40 << 30, patternDisk{{100, 1}, {65535, 2}, {512<<20 - 4096, 8192}, {40<<30 - 512, 512}}},
		{"two L1 clusters", identity, 4<<40 + 1<<20, patternDisk{{4 << 40, 4096}}},
	} {
		d := compute(t, c.id, c.disk.qcow2(t, c.size))
		o := feedformat.NewOCIImage(c.id, d)
		fmt.Fprintf(&got, "# %s\nsize %d\nsha256 %s\nsha512 %x\nlayer %s\nincus %s\nindex %s\n",
			c.name, d.Size, d.SHA256, d.SHA512, d.Layer, d.Incus, o.Index.Digest)
		if c.name == "empty" {
			for _, document := range []feedformat.Document{o.Index, o.ContainerDisk, o.Config, o.Artifact, o.EmptyConfig} {
				fmt.Fprintf(&got, "%s\n", document.Body)
			}
		}
	}

	// More than 2 GiB need a second refcount block. Only the metadata at both ends is read.
	large := patternDisk{{0, 9 << 30}}.qcow2(t, 9<<30)
	fmt.Fprintf(&got, "# 9 GiB of data\nsize %d\nends %s\n", large.Size(),
		hashOf(t, io.NewSectionReader(large, 0, 3<<16), io.NewSectionReader(large, large.Size()-6<<16, 6<<16)))
	for _, size := range []int64{8<<30 - 1, 8 << 30} {
		header := make([]byte, 512)
		if _, err := feedformat.Layer(large, size).ReadAt(header, 512); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&got, "# tar header for %d bytes\n%s\n", size, hex.EncodeToString(header[100:265]))
	}

	want, err := os.ReadFile("testdata/golden.txt")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("a frozen format changed (-want +got):\n%s", diff)
	}
}
