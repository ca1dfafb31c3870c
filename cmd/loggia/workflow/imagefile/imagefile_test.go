package imagefile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/internal/progress"
)

func TestChecksumFlag(t *testing.T) {
	a, b := strings.Repeat("a", 64), strings.Repeat("b", 128)
	write := func(text string) string {
		name := filepath.Join(t.TempDir(), "SUMS")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	const refused = "refused"
	for value, want := range map[string]string{
		"sha256:" + a:      "sha256:" + a,
		strings.ToUpper(a): "sha256:" + a,
		b + "\n":           "sha512:" + b,
		a + "  disk.raw":   "sha256:" + a,
		write("\ufeff" + b + " *other.raw\r\n" + a + " *disk.raw\r\n"): "sha256:" + a,
		write(a + "  one.raw\n" + a + "  two.raw\n"):                   refused,
		write(""):                    refused,
		"":                           refused,
		a[:63]:                       refused,
		a[:40]:                       refused,
		"sha512:" + a:                refused,
		"https://example.org/SHA256": refused,
	} {
		var got string
		sum, err := ParseChecksum(value)
		if err == nil {
			got, err = sum.Of("images/disk.raw")
		}
		if (err != nil) != (want == refused) || err == nil && got != want {
			t.Errorf("--checksum %q: got %q and %v, want %s", value, got, err, want)
		}
	}
}

func TestFormatAutoNamesAnUnwritableExtension(t *testing.T) {
	o := Output{Format: formatAuto}
	if err := o.Resolve("vm.vdi", true, progress.Writer{Out: io.Discard}); err == nil || !strings.Contains(err.Error(), "does not write .vdi") {
		t.Errorf("got %v", err)
	}
}

// Temporary files cannot be created next to a device.
func TestTempDirFor(t *testing.T) {
	dir := t.TempDir()
	for out, want := range map[string]string{filepath.Join(dir, "new"): dir, os.DevNull: os.TempDir()} {
		if got := TempDirFor(out); got != want {
			t.Errorf("pull to %s keeps files in %s, want %s", out, got, want)
		}
	}
}

func TestAutoWarnsOfAnExtensionThatItDoesNotWrite(t *testing.T) {
	for name, want := range map[string]bool{"vm.OVA": true, "vm.qcow2.xz": true, "vm.qcow2": false, "vm.raw": false, "vm.img": false,
		"vm-1.0.0": false, "vm": false, Stdio: false} {
		var warnings strings.Builder
		o := Output{Format: formatAuto}
		if err := o.Resolve(name, true, progress.Writer{Out: &warnings}); err != nil || warnings.Len() > 0 != want {
			t.Errorf("%s: %v, %q", name, err, warnings.String())
		}
	}
}
