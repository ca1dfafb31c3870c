//go:build full

package e2e

import (
	"path/filepath"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// TestConvertedImagesAreTheSameDisk publishes and verifies qemu-img's conversions of one raw image.
func TestConvertedImagesAreTheSameDisk(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a")
	dir := t.TempDir()
	one := image(t, filepath.Join(dir, "one.raw"), 24, seeded.Seed(t))
	c.ok(t, "publish", one, "g/i/1.0.0")
	want := read[v1.Version](t, c.user, "version", "show", "g/i/1.0.0").Disks[0].Root
	for n, f := range []struct {
		format  string
		options []string
	}{
		{"qcow2", nil},
		{"qcow2", []string{"-c"}},
		{"qcow2", []string{"-c", "-o", "compression_type=zstd"}},
		{"qcow2", []string{"-o", "compat=0.10"}},
		{"vpc", []string{"-o", "subformat=fixed,force_size=on"}},
		{"vpc", []string{"-o", "subformat=dynamic,force_size=on"}},
	} {
		file := convert(t, one, f.format, filepath.Join(dir, "converted"), f.options...)
		name := "g/formats/1.0." + string(rune('0'+n))
		r := c.run(t, "publish", file, name, "--base", "g/i/1.0.0")
		if r.code != 0 {
			t.Fatalf("%v: exit %d: %s", f, r.code, r.err)
		}
		if got := read[v1.Version](t, c.user, "version", "show", name).Disks[0]; got.Root != want || got.Size != 24*mib {
			t.Errorf("%v: root %s, size %d; want %s, %d", f, got.Root, got.Size, want, 24*mib)
		}
	}
	c.ok(t, "verify", convert(t, one, "qcow2", filepath.Join(dir, "v.qcow2")), "g/i/1.0.0")
}
