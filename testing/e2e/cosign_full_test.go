//go:build full

package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// runPage runs the sh blocks of a text in one shell, and returns the output. Requests to other hosts than loopback
// go to a proxy that fails the test.
func runPage(t *testing.T, dir, text string, env []string, path ...string) string {
	t.Helper()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the page tried to reach %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	script := "trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT\n"
	for _, block := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```").FindAllStringSubmatch(text, -1) {
		script += block[1]
	}
	path = append(path, filepath.Dir(loggia), os.Getenv("PATH"))
	shell := exec.Command("timeout", "5m", "bash", "-exo", "pipefail", "-c", script) // timeout ends the process group
	shell.Dir = dir
	shell.Env = user{env}.with("PATH="+strings.Join(path, ":"), "https_proxy="+proxy.URL, "http_proxy="+proxy.URL,
		"no_proxy=127.0.0.1,localhost").env
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// TestCosign runs the manual's page on signatures, which passes bundles to and from cosign.
func TestCosign(t *testing.T) {
	t.Parallel()
	tools, err := exec.Command("../../scripts/conda.sh", "cosign=3.0.4").Output()
	if err != nil {
		t.Fatalf("install cosign: %v", err)
	}
	c, dir := develop(t, "a"), t.TempDir()
	disk := image(t, filepath.Join(c.dir, "disk"), 2, 1)
	c.ok(t, "publish", disk, "prod/debian/1.0.0")
	const tampered = "\n```sh\n" + `sed s/1.0.0/1.0.1/ statement.txt > other.txt
if cosign verify-blob --key pub.pem --bundle loggia.sigstore.json --insecure-ignore-tlog other.txt; then exit 1; fi
` + "```\n"
	out := runPage(t, dir, repositoryFile(t, "docs/signatures.md")+tampered,
		c.with("COSIGN_PASSWORD=secret", "HOME="+t.TempDir()).env, strings.TrimSpace(string(tools)))
	if !strings.Contains(out, "Verified OK") {
		t.Errorf("cosign verified nothing:\n%s", out)
	}
	same(t, filepath.Join(dir, "disk.raw"), disk)
	all := read[[]struct{ Key string }](t, c.user, "signature", "list", "prod/debian/1.0.0")
	if len(all) != 2 || !strings.Contains(out, "is signed by key "+all[1].Key) {
		t.Errorf("Loggia did not verify cosign's key among %v:\n%s", all, out)
	}
}
