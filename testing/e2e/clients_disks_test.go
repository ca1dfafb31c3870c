//go:build clients

package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func TestClientsDisks(t *testing.T) { azDisks(t, debianPython) }

func azDisks(t *testing.T, python string) {
	c, dir := startDev(t, "a,b"), t.TempDir()
	raw := image(t, filepath.Join(dir, "disk.raw"), 12, 1)
	vhd := convert(t, raw, "vpc", filepath.Join(dir, "disk.vhd"), "-o", "subformat=fixed,force_size=on")
	c.at("a").ok(t, "publish", image(t, filepath.Join(dir, "old.raw"), 1, 2), "g/i/0.1.0")

	story := exec.CommandContext(t.Context(), python, "../clients/az_disks.py")
	story.Env = append(clientEnv(t), "LOGGIA_ADDRESS="+c.address("a"), "REQUESTS_CA_BUNDLE="+c.vars["LOGGIA_CACERT"],
		"STORY_VHD="+vhd, "STORY_TOKEN="+newARM(t, c, "a").token)
	for _, name := range []string{"LOGGIA_CLIENT_ID", "LOGGIA_CLIENT_SECRET", "LOGGIA_SUBSCRIPTION"} {
		story.Env = append(story.Env, name+"="+c.vars[name])
	}
	out, err := story.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
	c.at("b").ok(t, "pull", "g/i/1.0.0", "-o", raw+".pulled")
	same(t, raw+".pulled", raw)
}
