package files

import (
	"strings"
	"testing"
)

// FuzzParseFile checks that a name that parses is safe in a header, and that it is the only spelling of its file.
func FuzzParseFile(f *testing.F) {
	for _, name := range []string{"os-1.0.0.qcow2", "OS.lun3-stable.raw.sha512", "undated/os-latest.iso", "os-a.raw.raw", "os-\".raw", "os"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		file, err := parseFile("os", name)
		if got := file.diskName() + file.checksum; err == nil &&
			(got != strings.TrimPrefix(name, undatedDirectory) || strings.ContainsAny(got, "/\"\r\n")) {
			t.Errorf("%q is parsed as %q", name, got)
		}
	})
}
