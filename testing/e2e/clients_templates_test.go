//go:build clients

package e2e

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// TestClientsTemplates deploys a handwritten template and compiled Bicep with the stock Azure CLI.
func TestClientsTemplates(t *testing.T) { azTemplates(t, debianPython) }

func azTemplates(t *testing.T, python string) {
	c, dir := startDev(t, "a,b"), t.TempDir()
	disk := image(t, filepath.Join(dir, "disk.raw"), 4, 1)
	c.ok(t, "upload", disk, "--name", "base")

	story := exec.CommandContext(t.Context(), python, "../clients/az_templates.py")
	story.Env = slices.Concat(clientEnv(t), c.env, []string{
		"LOGGIA_ADDRESS=" + c.address("b"), "REQUESTS_CA_BUNDLE=" + c.vars["LOGGIA_CACERT"], "STORY_DIR=" + dir,
		"LOGGIA_CLIENT_ID=" + c.vars["LOGGIA_CLIENT_ID"], "LOGGIA_CLIENT_SECRET=" + c.vars["LOGGIA_CLIENT_SECRET"],
	})
	if out, err := story.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	pulled := filepath.Join(dir, "pulled.raw")
	c.at("b").ok(t, "pull", "manual/debian/1.0.0", "-o", pulled)
	same(t, disk, pulled)
}
