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

func TestBIOSOnlyDiskWarnsInAV2Definition(t *testing.T) {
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
		{[]string{"publish", file, "g/published/1.0.0"}, true},
		{[]string{"import", url, "g/imported/1.0.0"}, true},
		{[]string{"mirror", "create", "g/mirrored", "--url", url}, true},
		{[]string{"mirror", "show", "g/mirrored"}, true},
		{[]string{"image", "create", "g/bios", "--os-type", "Linux", "--generation", "V1"}, false},
		{[]string{"publish", file, "g/bios/1.0.0"}, false},
		{[]string{"import", url, "g/bios/2.0.0"}, false},
	} {
		if r := s.run(t, step.args...); r.code != 0 || strings.Contains(r.err, "--generation V1") != step.warns {
			t.Errorf("%v: %+v", step.args, r)
		}
	}
}
