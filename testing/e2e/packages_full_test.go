//go:build full

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// condaPrograms installs a package from conda-forge, and returns the directory of its programs.
func condaPrograms(t *testing.T, spec string) string {
	t.Helper()
	install := exec.Command("../../scripts/conda.sh", spec)
	install.Stderr = os.Stderr
	bin, err := install.Output()
	if err != nil {
		t.Fatalf("install %s: %v", spec, err)
	}
	return strings.TrimSpace(string(bin))
}

// twoDebianVersions publishes two small disks that differ in their openssl, and gives each to one host.
const twoDebianVersions = `
trap 'for m in */mount; do fusermount3 -uqz "$m" || true; done; kill $(jobs -p); wait' EXIT
loggia dev --regions west --port 0 --data cluster --env-file loggia.env &
until [ -s loggia.env ]; do sleep 0.2; done
. ./loggia.env
mkdir -p root/etc root/var/lib/dpkg
echo 12.5 > root/etc/debian_version
release() {
  printf 'Package: %s\nStatus: install ok installed\nArchitecture: amd64\nVersion: %s\n\n' \
    bash 5.2.15-2 openssl "$2" zlib1g 1:1.2.13-1 > root/var/lib/dpkg/status
  mke2fs -q -t ext4 -b 4096 -d root "$1.raw" 16M
  loggia publish "$1.raw" "golden/debian/$1"
  loggia channel set "golden/debian/$3" "$1"
  loggia host join-token --scope golden > token
  loggia agent join --token-file token --name "$3-host" --follow "golden/debian/$3" --driver directory --set "path=$3" --config "$3.yaml"
  loggia agent --config "$3.yaml" --once
}
release 1.0.0 3.0.11-1~deb12u2 affected
release 1.0.1 3.0.15-1~deb12u1 fixed
`

// TestPackageRecipe runs the commands with which the manual lists packages through loggia nbd.
func TestPackageRecipe(t *testing.T) {
	t.Parallel()
	blocks := shellBlocks(repositoryFile(t, "docs/platforms/nbd.md"))
	if len(blocks) != 3 {
		t.Fatalf("the page has %d sh blocks; want those that list, compare and find hosts", len(blocks))
	}
	dir := t.TempDir()
	runScript(t, user{environment(t.TempDir(), "TMPDIR="+dir, "TOOLS="+condaPrograms(t, "trivy=0.70.0"))}, dir,
		"PATH=$TOOLS:$PATH:/usr/sbin"+twoDebianVersions+blocks[0]+
			"{\n"+blocks[1]+"} > changes\n{\n"+blocks[2]+"} > hosts\nif packages golden/debian/9.9.9; then exit 1; fi\n")
	for name, want := range map[string]string{
		"1.0.0.packages": "bash 5.2.15-2\nopenssl 3.0.11-1~deb12u2\nzlib1g 1:1.2.13-1\n",
		"changes":        "openssl 3.0.11-1~deb12u2\n\topenssl 3.0.15-1~deb12u1\n",
	} {
		if got := loadText(t, filepath.Join(dir, name)); got != want {
			t.Errorf("%s: %q; want %q", name, got, want)
		}
	}
	if hosts := loadText(t, filepath.Join(dir, "hosts")); !strings.Contains(hosts, "affected-host") || strings.Contains(hosts, "fixed-host") {
		t.Errorf("want only affected-host:\n%s", hosts)
	}
}
