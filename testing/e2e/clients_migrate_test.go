//go:build clients

package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// TestClientsMigrate uses the login of the real az. One cluster is both Azure and the destination.
func TestClientsMigrate(t *testing.T) {
	c := startDev(t, "a")
	raw := image(t, filepath.Join(t.TempDir(), "disk.raw"), 4, 1)
	c.ok(t, "publish", raw, "prod/debian/1.0.0")
	u := c.with(append(clientEnv(t), "REQUESTS_CA_BUNDLE="+c.vars["LOGGIA_CACERT"])...)
	for _, args := range [][]string{
		{"cloud", "register", "-n", "loggia", "--endpoint-resource-manager", c.address("a")},
		{"cloud", "set", "-n", "loggia"},
		{"login", "--service-principal", "-u", c.vars["LOGGIA_CLIENT_ID"], "--password=" + c.vars["LOGGIA_CLIENT_SECRET"], "--tenant", "adfs"},
	} {
		az := exec.CommandContext(t.Context(), "az", args...)
		az.Env = u.env
		if out, err := az.CombinedOutput(); err != nil {
			t.Fatalf("az %s: %v\n%s", args[0], err, out)
		}
	}
	u.ok(t, "migrate", "azure", "--subscription", c.vars["LOGGIA_SUBSCRIPTION"], "-g", "default", "--gallery", "prod", "--to-gallery", "moved")
	c.ok(t, "pull", "moved/debian/latest", "-o", raw+".pulled")
	same(t, raw+".pulled", raw)
}
