package e2e

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestArchivesAndPipes takes an OVA with two disks through every command that reads or writes images.
func TestArchivesAndPipes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	osDisk, dataDisk := strings.Repeat("os\x00\x01", 1024), strings.Repeat("da\x00\x02", 2048)
	ova := tarOf(t, "vm.ovf", `<Envelope><References><File id="a" href="os.img"/><File id="b" href="data.img"/></References>
		<DiskSection><Disk diskId="1" fileRef="a"/><Disk diskId="2" fileRef="b"/></DiskSection></Envelope>`,
		"data.img", dataDisk, "os.img", osDisk)
	page := fmt.Sprintf("%-512s", "<html>Not found</html>")
	for name, content := range map[string][]byte{"vm.ova": ova, "page": []byte(page)} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	web := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(web.Close)
	s := startServersWith(t, []string{"a"}, nil, fmt.Sprintf("imports: {allow: ['%s'], networks: ['127.0.0.0/8']}\n", web.URL))
	pulls := func(want, version string, flags ...string) {
		t.Helper()
		if r := s.run(t, append([]string{"pull", version, "-o", "-"}, flags...)...); r.code != 0 || r.out != want {
			t.Errorf("%s: exit %d, %d of %d bytes\n%s", r.name(), r.code, len(r.out), len(want), r.err)
		}
	}
	file, url := filepath.Join(dir, "vm.ova"), web.URL+"/vm.ova"
	right, wrong := fmt.Sprintf("sha256:%x", sha256.Sum256(ova)), fmt.Sprintf("sha256:%064d", 0)

	s.fails(t, 2, []string{"checksum mismatch"}, "publish", file, "g/i/1.0.0", "--checksum", wrong)
	s.fails(t, 2, []string{"--checksum"}, "publish", file, "g/i/1.0.0", "--checksum", "")
	s.fails(t, 2, []string{"LUN 0 is taken"}, "publish", file, "g/i/1.0.0", "--data-disk", "0="+file)
	piped := s.command("publish", "-", "g/i/1.0.0", "--checksum", right)
	piped.Stdin = bytes.NewReader(ova)
	if out, err := piped.CombinedOutput(); err != nil {
		t.Fatalf("publish from a pipe: %v\n%s", err, out)
	}
	pulls(osDisk, "g/i/1.0.0")
	pulls(dataDisk, "g/i/1.0.0", "--disk", "0", "--seed", file)
	s.fails(t, 2, []string{"--member", "data.img"}, "upload", file, "--name", "snap")
	s.ok(t, "upload", file, "--name", "snap", "--member", "data.img")

	s.fails(t, 2, []string{"checksum mismatch"}, "import", url, "g/i/2.0.0", "--checksum", wrong)
	s.ok(t, "import", url, "g/i/2.0.0", "--checksum", right)
	s.ok(t, "verify", file, "g/i/2.0.0")
	s.ok(t, "verify", file, "g/i/2.0.0", "--disk", "0")
	s.ok(t, "import", url, "g/i/3.0.0", "--member", "data.img")
	pulls(dataDisk, "g/i/3.0.0")
	s.fails(t, 2, []string{"web page"}, "import", web.URL+"/page", "g/i/4.0.0")
	s.ok(t, "import", web.URL+"/page", "g/i/4.0.0", "--as-is")
	pulls(page, "g/i/4.0.0")

	for _, test := range []struct{ name, flags, format, warning string }{
		{"x.qcow2", "--format raw", "raw", ""},
		{"x.qcow2", "", "qcow2", ""},
		{"x.img", "", "raw", ""},
		{"x.img", "--format qcow2", "qcow2", ""},
		{"x.vhdx", "--format auto", "vhdx", ""},
		{"x.VMDK", "", "vmdk", ""},
		{"x.vhd", "", "vhd", "--round-up"},
	} {
		out := filepath.Join(dir, test.name)
		r := s.run(t, append([]string{"pull", "g/i/1.0.0", "-o", out}, strings.Fields(test.flags)...)...)
		if r.code != 0 || !strings.Contains(r.err, test.warning) || strings.Contains(r.err, "warning") != (test.warning != "") {
			t.Errorf("%s: exit %d, want warning %q\n%s", r.name(), r.code, test.warning, r.err)
		}
		if test.name == "x.img" && test.format != "raw" {
			s.fails(t, 2, []string{"would become raw"}, "pull", "g/i/1.0.0", "-o", out, "--seed", out)
		}
		s.ok(t, "verify", out, "g/i/1.0.0", "--format", test.format)
	}
	r := s.run(t, "pull", "g/i/1.0.0", "-o", "-", "--format", "vhd", "--round-up")
	if !strings.HasPrefix(r.out, osDisk+strings.Repeat("\x00", 1<<20-len(osDisk))+"conectix") {
		t.Errorf("--round-up wrote %d bytes\n%s", len(r.out), r.err)
	}
}

// tarOf makes an archive from pairs of name and content.
func tarOf(t *testing.T, pairs ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if err := w.WriteHeader(&tar.Header{Name: pairs[0], Size: int64(len(pairs[1]))}); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(pairs[1])); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
