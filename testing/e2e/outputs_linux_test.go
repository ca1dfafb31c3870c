package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Each command that writes a disk follows the output's extension, spares a file in use, and keeps an encrypted version
// private. Each command that reads a disk refuses one that is being written.
func TestCommandsThatReadAndWriteDisks(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "west"), t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	wantMode := func(name string, want fs.FileMode) {
		t.Helper()
		if info, err := os.Stat(at(name)); err != nil || info.Mode() != want {
			t.Errorf("%s: got %v and %v, want the mode %v", name, info, err, want)
		}
	}
	disk := image(t, at("disk.raw"), 1, 1)
	c.ok(t, "encryption-set", "create", "keys")
	c.ok(t, "publish", disk, "g/secret/1.0.0", "--encryption-set", "keys")
	c.ok(t, "bundle", "create", "g/secret/1.0.0", "-o", at("bundle"), "--allow-plaintext")

	busy, err := os.OpenFile(image(t, at("busy.raw"), 1, 2), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	for _, command := range []string{
		"publish " + busy.Name() + " g/busy/1.0.0",
		"publish " + disk + " g/busy/2.0.0 --data-disk 0=" + busy.Name(),
		"upload " + busy.Name() + " --name busy",
		"verify " + busy.Name(),
		"app publish " + busy.Name() + " g/app/1.0.0 --install true --remove true",
	} {
		c.says(t, command, 2, "open for writing", "--force")
		c.says(t, command+" --force", 0)
	}
	c.says(t, "app pull g/app/1.0.0 -o "+busy.Name(), 2, "open for writing", "--force")
	c.says(t, "pull g/@app/1.0.0 --disk 0 -o "+at("app.zip"), 0)

	for _, command := range []string{"pull g/secret/1.0.0 -o ", "bundle extract " + at("bundle") + " -o "} {
		c.says(t, command+busy.Name(), 2, "open for writing", "--force")
		c.says(t, command+at("out.vdi"), 2, "does not write .vdi", "--format raw")
		c.says(t, command+at("out.qcow2")+" --mode 0644", 0)
		wantMode("out.qcow2", 0o644)
		c.says(t, command+at("out.qcow2")+" --compress", 0)
		wantMode("out.qcow2", 0o600)
		c.ok(t, "verify", at("out.qcow2"), "g/secret/1.0.0", "--format", "qcow2")
	}
	c.says(t, "pull g/secret/1.0.0 --force -o "+busy.Name(), 0)

	config := writeIn(t, dir, "agent.yaml", c.ok(t, "host", "add", "host", "--scope", "g")+`
state: state
images:
  - {follow: g/secret/latest, directory: {path: private}}
  - {follow: g/secret/latest, directory: {path: shared}, name: shared, mode: 0640}
`)
	c.ok(t, "agent", "--config", config, "--once")
	wantMode("private/secret-latest.raw", 0o600)
	wantMode("shared/shared-latest.raw", 0o640)
}
