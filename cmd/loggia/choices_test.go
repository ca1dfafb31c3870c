package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEnumeratedFlagsInAnyCase(t *testing.T) {
	root := newRoot("dev", io.Discard, io.Discard)
	for _, test := range [][3]string{
		{"image create", "architecture", "Arm64"}, {"image create", "os-type", "Windows"}, {"image create", "generation", "V1"},
		{"image create", "os-state", "Specialized"}, {"upload", "hyper-v-generation", "V1"}, {"publish", "priority", "high"},
		{"publish", "format", "qcow2"}, {"publish", "wait", "none"}, {"pull", "format", "vhd-dynamic"}, {"pull", "deltas", "never"},
		{"community report", "category", "IpTheft"}, {"cost", "by", "region"}, {"status", "versions", "all"},
	} {
		cmd, _, _ := root.Find(strings.Fields(test[0]))
		for _, typed := range []string{strings.ToLower(test[2]), strings.ToUpper(test[2])} {
			err := cmd.Flags().Set(test[1], typed)
			if got, _ := cmd.Flags().GetString(test[1]); err != nil || got != test[2] {
				t.Errorf("%s --%s %s: got %q, %v", test[0], test[1], typed, got, err)
			}
		}
	}
}

func TestStorageClassInAnyCase(t *testing.T) {
	if got, err := targets([]string{"west=1=premium_lrs"}); err != nil || got[0].StorageClass != "Premium_LRS" {
		t.Errorf("--regions: got %+v, %v", got, err)
	}
}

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
		var flag checksumValue
		got, err := "", flag.Set(value)
		if err == nil {
			got, err = flag.of("images/disk.raw")
		}
		if (err != nil) != (want == refused) || err == nil && got != want {
			t.Errorf("--checksum %q: got %q and %v, want %s", value, got, err, want)
		}
	}
}
