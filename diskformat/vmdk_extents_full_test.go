//go:build full

package diskformat

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"loggia/testing/harness/seeded"
)

func TestPackVMDK(t *testing.T) {
	rnd, dir := seeded.Rand(t), t.TempDir()
	data := make([]byte, 70<<10)
	fillRandom(rnd, data)
	piece := func(at int64) Piece { return Piece{At: at, Length: int64(len(data)), Source: bytes.NewReader(data)} }
	for _, src := range []Source{Assemble(512), Assemble(64<<20+70<<10, piece(512), piece(64<<20))} {
		disk, err := PaddedRaw(src, Options{})
		if err != nil {
			t.Fatal(err)
		}
		var packed bytes.Buffer
		want, path, back := make([]byte, src.Size()), filepath.Join(dir, "vmdk"), filepath.Join(dir, "back")
		err = errors.Join(readFull(src, want, 0), PackVMDK(t.Context(), &packed, disk, standardDeflate{}, 2), os.WriteFile(path, packed.Bytes(), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		qemuImg(t, "convert", "-f", "vmdk", "-O", "raw", path, back)
		if got, err := os.ReadFile(back); err != nil || !bytes.Equal(got, want) {
			t.Errorf("qemu-img read other bytes: %v", err)
		}
		if disk, err = New(bytes.NewReader(packed.Bytes()), Options{Format: VMDK}); err != nil {
			t.Fatal(err)
		}
		compareDisk(t, rnd, disk, want)
	}
}
