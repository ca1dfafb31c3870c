//go:build clients

package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestClientsEncryption(t *testing.T) {
	s := startServers(t, []string{"a", "b", "c"}, nil)
	s.bootstrap(t)
	env := append(os.Environ(), "REQUESTS_CA_BUNDLE="+s.vars["LOGGIA_CACERT"], "AZURE_CONFIG_DIR="+t.TempDir(),
		"AZURE_CORE_COLLECT_TELEMETRY=no")
	az := func(line, want string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "az", strings.Fields(line)...)
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("az %s: %v; want %q in:\n%s", line, err, want, out)
		}
	}
	file := markedImage(t)
	s.ok(t, "publish", image(t, file+".small", 1, 1), "g/i/0.1.0")
	s.ok(t, "upload", file, "--name", "os")
	s.ok(t, "upload", file, "--name", "data")
	s.ok(t, "encryption-set", "create", "inb", "--location", "b")
	s.ok(t, "encryption-set", "create", "unused")
	az("cloud register -n loggia --endpoint-resource-manager "+s.address("a"), "")
	az("cloud set -n loggia", "")
	if t.Failed() {
		return // az would talk to Azure
	}
	az("login --service-principal --tenant adfs -u "+s.vars["LOGGIA_CLIENT_ID"]+" --password="+s.vars["LOGGIA_CLIENT_SECRET"], "")
	az("disk-encryption-set create -g default -n ina --source-vault v --key-url https://v.example/keys/k/1", "Succeeded")
	az("sig image-version create -g default -r g -i i -e 1.0.0 --os-snapshot os --data-snapshots data --data-snapshot-luns 0 "+
		"--target-regions a b --target-region-encryption ina,0,ina inb,0,inb", "diskEncryptionSets/inb")
	az("sig image-version update -g default -r g -i i -e 1.0.0 --set tags.k=v", "diskEncryptionSets/inb")
	az("disk-encryption-set update -g default -n inb --key-url https://v.example/keys/k/2", "keys/k/2")
	az("disk-encryption-set list-associated-resources -g default -n inb", "versions/1.0.0")
	az("disk-encryption-set delete -g default -n unused", "")
	az("disk-encryption-set list", "diskEncryptionSets/ina")
	if t.Failed() {
		return
	}
	pullEnds(t, s.at("b"), 0, "g/i/1.0.0", file)
	s.regions = []string{"b"} // a still has the plaintext snapshots
	if markers, frames := s.scanStores(t); markers+frames > 0 {
		t.Errorf("region b holds %d markers and %d unencrypted data frames", markers, frames)
	}
}
