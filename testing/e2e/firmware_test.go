package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNewDefinitionFitsABIOSOnlyDisk(t *testing.T) {
	t.Parallel()
	file, disk := filepath.Join(t.TempDir(), "mbr.raw"), make([]byte, 1<<20)
	copy(disk[446:], "\x80\x00\x00\x00\x83\x00\x00\x00\x01\x00\x00\x00\x01") // a Linux partition of one sector
	copy(disk[510:], "\x55\xaa")
	if err := os.WriteFile(file, disk, 0o600); err != nil {
		t.Fatal(err)
	}
	web := httptest.NewServer(http.FileServer(http.Dir(filepath.Dir(file))))
	t.Cleanup(web.Close)
	url := web.URL + "/mbr.raw"
	s := startServersWith(t, []string{"a"}, nil, fmt.Sprintf("imports: {allow: ['%s'], networks: ['127.0.0.0/8']}\n", web.URL))
	for _, step := range []struct {
		args  []string
		warns bool
	}{
		{[]string{"publish", file, "g/published/1.0.0"}, false},
		{[]string{"import", url, "g/imported/1.0.0"}, false},
		{[]string{"mirror", "create", "g/mirrored", "--url", url}, false},
		{[]string{"image", "create", "g/uefi"}, false},
		{[]string{"mirror", "create", "g/uefi", "--url", url}, true},
		{[]string{"mirror", "show", "g/uefi"}, true},
		{[]string{"publish", file, "g/uefi/1.0.0"}, true},
		{[]string{"import", url, "g/uefi/2.0.0"}, true},
		{[]string{"image", "create", "g/bios", "--os-type", "Linux", "--generation", "V1"}, false},
		{[]string{"publish", file, "g/bios/1.0.0"}, false},
		{[]string{"import", url, "g/bios/2.0.0"}, false},
	} {
		if r := s.run(t, step.args...); r.code != 0 || strings.Contains(r.err, "--generation V1") != step.warns {
			t.Errorf("%v: %+v", step.args, r)
		}
	}
	for name, generation := range map[string]string{"published": "V1", "imported": "V1", "mirrored": "V1", "uefi": "V2"} {
		s.says(t, "image show g/"+name+" -o json", 0, `"hyperVGeneration": "`+generation+`"`)
	}
	s.says(t, "upload "+file+" --name bios -o json", 0, `"V1"`)

	// A failed import does not decide the generation.
	blank := writeIn(t, filepath.Dir(file), "blank.raw", string(make([]byte, 1<<20)))
	for _, command := range []string{"publish " + blank + " g/blank/1.0.0", "upload --name blank " + blank} {
		s.says(t, command, 2, "all zeros", "--as-is")
	}
	s.says(t, "image show g/blank", 3)
	s.says(t, "import "+web.URL+"/blank.raw g/blank/1.0.0", 2, "all zeros", "--as-is")
	s.says(t, "import "+url+" g/blank/1.0.0", 0)
	s.says(t, "image show g/blank -o json", 0, `"hyperVGeneration": "V1"`)
	s.says(t, "import "+web.URL+"/blank.raw g/blank/2.0.0 --as-is", 0)
	s.says(t, "import "+web.URL+"/missing.raw g/manual/1.0.0", 2)
	s.says(t, "publish "+file+" g/manual/1.0.0", 0, "is now Linux, V1, x64")
	s.says(t, "image show g/manual -o json", 0, `"hyperVGeneration": "V1"`)
	s.says(t, "import "+web.URL+"/missing.raw g/copied/1.0.0", 2)
	s.says(t, "version copy g/manual/1.0.0 g/copied/1.0.0", 0, "is now Linux, V1, x64")
}

func TestOVADescriptorAndDefinition(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "vm.ova")
	const descriptor = `<Envelope><References><File id="f" href="disk.raw"/><File id="cd" href="setup.iso"/></References>
<DiskSection><Disk diskId="d" fileRef="f"/></DiskSection><VirtualSystem><OperatingSystemSection vmw:osType="windows9_64Guest"/>
<VirtualHardwareSection><vmw:Config vmw:key="firmware" vmw:value="bios"/></VirtualHardwareSection></VirtualSystem></Envelope>`
	if err := os.WriteFile(file, tarOf(t, "vm.ovf", descriptor, "disk.raw", strings.Repeat("\x00\x81", 1<<19)), 0o600); err != nil {
		t.Fatal(err)
	}
	web := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(web.Close)
	s := startServersWith(t, []string{"a"}, nil, fmt.Sprintf("imports: {allow: ['%s'], networks: ['127.0.0.0/8']}\n", web.URL))
	const warning = "declares Windows, V1 (BIOS)"
	for verb, source := range map[string]string{"publish": file, "import": web.URL + "/vm.ova"} {
		command := verb + " " + source + " g/" + verb
		s.says(t, command+"-fitting/1.0.0", 0, `left out the file "setup.iso"`)
		s.says(t, "image show g/"+verb+"-fitting -o json", 0, `"osType": "Windows"`, `"hyperVGeneration": "V1"`)
		s.ok(t, "image", "create", "g/"+verb)
		s.says(t, command+"/1.0.0 --member disk.raw", 0, warning)
		s.says(t, command+"/2.0.0 --from-descriptor", 0, warning)
		r := s.run(t, strings.Fields(command+"-windows/1.0.0 --from-descriptor")...)
		if r.code != 0 || !strings.Contains(r.err, "Windows, Generalized, V1") || strings.Contains(r.err, "declares") {
			t.Errorf("%s: %+v", verb, r)
		}
	}
	s.says(t, "publish "+image(t, filepath.Join(dir, "raw"), 1, 1)+" g/raw/1.0.0 --from-descriptor", 2, "must be an OVA")
	s.says(t, "import "+web.URL+"/raw g/raw/1.0.0 --from-descriptor", 2, "not an uncompressed OVA")
	s.says(t, "import "+web.URL+"/missing g/raw/1.0.0 --from-descriptor", 2, "404")
	s.says(t, "image show g/raw", 3)
}
