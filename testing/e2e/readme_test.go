//go:build full

package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// TestReadme runs the README's path from a vendor's image to a host, with a local server as the vendor.
func TestReadme(t *testing.T) {
	t.Parallel()
	const name = "noble-server-cloudimg-amd64.img"
	files, dir := t.TempDir(), t.TempDir()
	disk := image(t, filepath.Join(files, name), 4, 1)
	writeIn(t, files, "SHA256SUMS", fmt.Sprintf("%x *%s\n", sha256.Sum256([]byte(loadText(t, disk))), name))
	vendor := httptest.NewServer(http.StripPrefix("/noble/current", http.FileServer(http.Dir(files))))
	defer vendor.Close()
	first, script, _ := strings.Cut(shellBlocks(repositoryFile(t, "README.md"))[0], "\n")
	if !strings.HasPrefix(first, "vendor=") {
		t.Fatalf("the block begins with %q", first)
	}
	runScript(t, user{environment(t.TempDir(), "vendor="+vendor.URL)}, dir, "trap 'kill $!; wait' EXIT\n"+script)
	same(t, filepath.Join(dir, "images", "ubuntu-stable.raw"), disk)
}
