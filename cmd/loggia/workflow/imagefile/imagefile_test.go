package imagefile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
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

// Temporary files cannot be created next to a device.
func TestTempDirFor(t *testing.T) {
	dir := t.TempDir()
	for out, want := range map[string]string{filepath.Join(dir, "new"): dir, os.DevNull: os.TempDir()} {
		if got := TempDirFor(out); got != want {
			t.Errorf("pull to %s keeps files in %s, want %s", out, got, want)
		}
	}
}

func TestExtensionChoosesTheFormat(t *testing.T) {
	const refused = ""
	for name, want := range map[string]string{
		"vm.qcow2": "qcow2", "vm.VHD": "vhd", "vm.vhdx": "vhdx", "vm.vmdk": "vmdk",
		"vm.raw": "raw", "vm.img": "raw", "vm.iso": "raw", "vm-1.0.0": "raw", "vm.new": "raw", "vm": "raw", Stdio: "raw",
		"vm.vdi": refused, "vm.OVA": refused, "vm.qed": refused, "vm.qcow2.xz": refused, "vm.tar": refused,
	} {
		disk, named, app := Output{Format: formatAuto}, Output{Format: "raw"}, Output{Format: formatAuto}
		if err := disk.Resolve(name, false); (err != nil) != (want == refused) || err == nil && disk.Format != want {
			t.Errorf("%s: got %s and %v, want %q", name, disk.Format, err, want)
		}
		if err := errors.Join(named.Resolve(name, false), app.Resolve(name, true)); err != nil || named.Format+app.Format != "rawraw" {
			t.Errorf("%s: got %s for --format raw and %s for a package: %v", name, named.Format, app.Format, err)
		}
	}
}

func FuzzParseMode(f *testing.F) {
	for _, text := range []string{"0640", "600", "0", "4755", "u+r", ""} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if mode, err := ParseMode(text); err == nil && (mode > 0o777 || mode < 0o400) {
			t.Errorf("%q is %o", text, mode)
		}
	})
}
