//go:build full && clients

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCosign signs a version as the guide does, and runs the reference's commands that pass bundles to and from cosign.
func TestCosign(t *testing.T) {
	t.Parallel()
	tools := os.Getenv("LOGGIA_FEED_CLIENTS")
	if tools == "" {
		t.Fatal("LOGGIA_FEED_CLIENTS is not set; run make test-feed-clients")
	}
	c, dir := startDev(t, "a"), t.TempDir()
	disk := image(t, filepath.Join(c.dir, "disk"), 2, 1)
	c.ok(t, "publish", disk, "golden/debian/1.1.0")
	const tampered = `sed s/1.1.0/1.1.1/ statement.txt > other.txt
if cosign verify-blob --key pub.pem --bundle loggia.sigstore.json --insecure-ignore-tlog other.txt; then exit 1; fi
`
	out := runScript(t, c.with("COSIGN_PASSWORD=secret", "HOME="+t.TempDir(), "PATH="+tools+":"+os.Getenv("PATH")), dir,
		shellBlocks(repositoryFile(t, "docs/guide/10-signatures.md"))[0]+
			strings.Join(shellBlocks(repositoryFile(t, "docs/reference/signatures.md")), "")+tampered)
	if !strings.Contains(out, "Verified OK") {
		t.Errorf("cosign verified nothing:\n%s", out)
	}
	same(t, filepath.Join(dir, "verified.raw"), disk)
	all := read[[]struct{ Key string }](t, c.user, "signature", "list", "golden/debian/1.1.0")
	if len(all) != 2 || !strings.Contains(out, "is signed by key "+all[1].Key) {
		t.Errorf("Loggia did not verify cosign's key among %v:\n%s", all, out)
	}
}
