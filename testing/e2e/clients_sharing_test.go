//go:build clients

package e2e

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// TestClientsSharing shares a gallery through the stock Azure CLI with a consumer in a second tenant.
func TestClientsSharing(t *testing.T) { azSharing(t, debianPython) }

func azSharing(t *testing.T, python string) {
	c := startDev(t, "a,b")
	dir := t.TempDir()
	disk := image(t, filepath.Join(dir, "disk.raw"), 4, 1)
	c.ok(t, "publish", disk, "prod/debian/1.0.0", "--regions", "a,b")
	sub, principal, consumer := c.secondTenant(t)

	story := exec.CommandContext(t.Context(), python, "../clients/az_sharing.py")
	story.Env = slices.Concat(clientEnv(t), consumer.env, []string{
		"LOGGIA_ADDRESS=" + c.address("b"), "REQUESTS_CA_BUNDLE=" + c.vars["LOGGIA_CACERT"],
		"STORY_LOGGIA=" + loggia, "STORY_DISK=" + disk,
		"PUBLISHER_ID=" + c.vars["LOGGIA_CLIENT_ID"], "PUBLISHER_SECRET=" + c.vars["LOGGIA_CLIENT_SECRET"],
		"PUBLISHER_SUBSCRIPTION=" + c.vars["LOGGIA_SUBSCRIPTION"],
		"CONSUMER_ID=" + principal.ClientID, "CONSUMER_SECRET=" + principal.ClientSecret,
		"CONSUMER_SUBSCRIPTION=" + sub.ID, "CONSUMER_TENANT=" + sub.Tenant,
	})
	if out, err := story.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
