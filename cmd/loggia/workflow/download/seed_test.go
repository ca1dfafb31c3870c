package download

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	v1 "loggia/api/v1"
)

// A guest has filled its thin disk, and a pull resets it. Reading that file would cost far more than the download.
func TestOutputWithFarMoreDataIsNoSeed(t *testing.T) {
	const size = minSeedLimit + 8<<20
	o := Options{Out: filepath.Join(t.TempDir(), "vm.raw")}
	if err := os.WriteFile(o.Out, bytes.Repeat([]byte{1}, size), 0o600); err != nil {
		t.Fatal(err)
	}
	for disk, want := range map[*v1.Disk]bool{
		{Size: size, Data: 1 << 20}:     false,
		{Size: size / 2, Data: 1 << 20}: false,
		{Size: size, Data: 4 << 20}:     true,
	} {
		s := o.openOutputAsSeed(t.Context(), *disk)
		if s != nil {
			s.close()
		}
		if got := s != nil; got != want {
			t.Errorf("for a disk of %d bytes with %d of data, the output is a seed: %t, want %t", disk.Size, disk.Data, got, want)
		}
	}
}
