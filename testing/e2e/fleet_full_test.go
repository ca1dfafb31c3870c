//go:build full

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"loggia/api/v1"
)

// bashIn runs a script in a directory, with args as $1 and so on.
func bashIn(t *testing.T, dir, script string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-ec", script, "bash"}, args...)...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append(os.Environ(), "no_proxy=127.0.0.1,localhost"), waitTimeout/10
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (u user) startNBD(t *testing.T, args ...string) (d *daemon, uri string) {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	d = u.startClient(t, append([]string{"nbd", "--ephemeral", "--socket", socket}, args...)...)
	d.awaitOutput(t, "msg=serving")
	return d, "nbd+unix:///?socket=" + socket
}

func TestHypervisorTools(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startServers(t, []string{"a"}, nil)
	disk := image(t, filepath.Join(dir, "disk"), 8, 1)
	s.ok(t, "publish", disk, "g/i/1.0.0")
	const copyAndCompare = `rm -f copy; nbdcopy "$1" copy; cmp copy disk`
	curl := func(t *testing.T, u v1.DownloadURL) {
		bashIn(t, dir, `export CURL_CA_BUNDLE=$3
			curl -fsS -r 0-99999 -O "$1"; curl -fsS -C - -O "$1"; curl -fsS "$2" | sha256sum -c`,
			u.URL, u.SHA256URL, s.value("LOGGIA_CACERT"))
	}

	t.Run("https", func(t *testing.T) {
		for format, driver := range map[string]string{"raw": "raw", "qcow2": "qcow2", "vhd": "vpc"} {
			u := read[v1.DownloadURL](t, s.user, "url", "g/i/latest", "--format", format)
			curl(t, u)
			// QEMU has no option for a CA file, and its https driver can hang on parallel requests.
			remote := fmt.Sprintf(`json:{"driver":%q,"file":{"driver":"https","url":%q,"sslverify":false,"timeout":60}}`, driver, u.URL)
			bashIn(t, dir, `qemu-img convert -m 1 -O raw --image-opts "driver=$2,file.driver=https,file.url=$1,file.timeout=600,file.sslverify=off" copy
				cmp copy disk; qemu-img compare -f $2 -F raw $3 disk`, u.URL, driver, u.File)
			if format == "qcow2" {
				bashIn(t, dir, `qemu-img check "$1"; qemu-img map --output json "$1" | grep '"start": 3145728.*"data": false'`, remote)
			}
		}
	})
	t.Run("nbd", func(t *testing.T) {
		server, uri := s.startNBD(t, "g/i/latest")
		got := strings.Join(strings.Fields(bashIn(t, dir, `nbdinfo --map "$1"`, uri)), " ")
		if got != "0 3145728 0 data 3145728 1048576 3 hole,zero 4194304 3145728 0 data 7340032 1048576 3 hole,zero" {
			t.Errorf("nbdinfo --map: %s", got)
		}
		bashIn(t, dir, copyAndCompare+`
			nbdinfo --is read-only "$1"; nbdinfo --can multi-conn "$1"; nbdinfo --list "$1" | grep base:allocation
			nbdcopy disk "$1" 2>&1 | grep read-only
			qemu-img convert -f raw -O raw "$1" copy; cmp copy disk
			qemu-img create -f qcow2 -F raw -b "$1" overlay
			qemu-io -c 'write 4096 512' overlay; qemu-io -f raw -c 'write 4096 512' copy; qemu-img compare overlay copy`, uri)
		_, socket, _ := strings.Cut(uri, "=")
		s.fails(t, 2, []string{"another process"}, "nbd", "g/i/1.0.0", "--socket", socket)
		s.fails(t, 2, []string{"not a socket"}, "nbd", "g/i/1.0.0", "--socket", disk)
		server.kill(t)
		s.startNBD(t, "g/i/latest", "--socket", socket)
		bashIn(t, dir, copyAndCompare, uri)
	})
	t.Run("nbd restart", func(t *testing.T) {
		server, uri := s.startNBD(t, "g/i/1.0.0")
		_, socket, _ := strings.Cut(uri, "=")
		page, err := os.ReadFile("../../docs/platforms/nbd.md")
		if err != nil {
			t.Fatal(err)
		}
		backing := strings.Replace(regexp.MustCompile(`json:\{.*\}`).FindString(string(page)), "/run/debian.sock", socket, 1)
		read := make(chan string)
		go func() {
			read <- bashIn(t, dir, `qemu-img create -f qcow2 -F raw vm -b "$1"
				{ echo 'read 0 512'; until grep -qs 'read 512' reads; do sleep 0.1; done; touch opened
				  until [ -e stopped ]; do sleep 0.1; done; echo 'read 4M 1M'; sleep 1; touch asked; } |
				  stdbuf -oL qemu-io vm >reads
				cat reads`, backing)
		}()
		bashIn(t, dir, `until [ -e opened ]; do sleep 0.1; done`)
		server.kill(t)
		bashIn(t, dir, `touch stopped; until [ -e asked ]; do sleep 0.1; done`)
		s.startNBD(t, "g/i/1.0.0", "--socket", socket)
		if out := <-read; !strings.Contains(out, "read 1048576/1048576") {
			t.Errorf("a read during the restart: %s", out)
		}
	})
	t.Run("encrypted and shared", func(t *testing.T) {
		s.ok(t, "encryption-set", "create", "set")
		s.ok(t, "publish", disk, "secret/sealed/1.0.0", "--encryption-set", "set")
		curl(t, read[v1.DownloadURL](t, s.user, "url", "secret/sealed/latest"))
		_, uri := s.startNBD(t, "secret/sealed/latest")
		bashIn(t, dir, copyAndCompare+"; cmp sealed-1.0.0.raw disk", uri)
		sub, _, consumer := s.secondTenant(t)
		id := read[struct{ UniqueID string }](t, s.user, "share", "add", "g", "--subscription-ids", sub.ID).UniqueID
		_, uri = consumer.startNBD(t, id+"/Images/i/Versions/latest")
		bashIn(t, dir, copyAndCompare, uri)
	})
	t.Run("outages", func(t *testing.T) {
		filled, filledURI := s.startNBD(t, "g/i/1.0.0", "--fill")
		_, impatientURI := s.startNBD(t, "g/i/1.0.0", "--timeout", "100ms")
		token := read[v1.Token](t, s.user, "token", "create", "old")
		waiting, waitingURI := s.startNBD(t, "g/i/1.0.0", "--token-file", writeIn(t, dir, "token", token.Secret))
		s.ok(t, "token", "delete", token.ID)
		filled.awaitOutput(t, "fully cached")
		s.daemons["a"].kill(t)
		bashIn(t, dir, copyAndCompare+`; nbdcopy "$2" null: 2>&1 | grep Input/output`, filledURI, impatientURI)
		copied := make(chan string)
		go func() { copied <- bashIn(t, dir, copyAndCompare, waitingURI) }()
		defer func() { <-copied }()
		s.begin("a")
		waiting.awaitOutput(t, "retrying")
		writeIn(t, dir, "token", s.value("LOGGIA_TOKEN"))
	})
	t.Run("deleted", func(t *testing.T) {
		server, uri := s.startNBD(t, "g/i/1.0.0")
		s.ok(t, "version", "delete", "g/i/1.0.0")
		bashIn(t, dir, `nbdcopy "$1" null: 2>&1 | grep Input/output`, uri)
		server.awaitOutput(t, "was deleted")
	})
}

// TestAppInstallsADebianPackage repacks Debian's hello as two versions and installs them into a scratch root.
func TestAppInstallsADebianPackage(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a"), t.TempDir()
	bashIn(t, dir, `mkdir -p root/var/lib/dpkg tree/DEBIAN; touch root/var/lib/dpkg/status
		dpkg-query -s hello | grep -v ^Status: >tree/DEBIAN/control
		dpkg-query -L hello | grep ^/usr | tar -c --no-recursion --ignore-failed-read -T - | tar -x -C tree
		dpkg-deb -Zgzip -b tree 1.0.0.deb
		sed -i 's/^Version: .*/Version: 99/' tree/DEBIAN/control; dpkg-deb -Zgzip -b tree 2.0.0.deb`)
	vm := c.with("LOGGIA_APP_DIR="+filepath.Join(dir, "apps"), "ROOT="+filepath.Join(dir, "root"))
	const dpkg = `dpkg --root="${ROOT:?}" --log=/dev/null --force-depends,not-root,bad-path `
	publish := func(version string) {
		c.ok(t, "app", "publish", filepath.Join(dir, version+".deb"), "g/hello/"+version, "--package-file-name", "hello.deb",
			"--install", dpkg+"-i hello.deb", "--update", dpkg+"-i hello.deb", "--remove", dpkg+"-P hello")
	}
	const works = `LC_ALL=C root/usr/bin/hello | grep 'Hello, world'; grep "^Version: $1" root/var/lib/dpkg/status`
	publish("1.0.0")
	vm.ok(t, "app", "install", "g/hello/latest")
	bashIn(t, dir, works, "2")
	publish("2.0.0")
	vm.ok(t, "app", "update", "g/hello/latest")
	bashIn(t, dir, works, "99")
	vm.ok(t, "app", "remove", "g/hello")
	bashIn(t, dir, `test ! -e root/usr/bin/hello; test ! -s root/var/lib/dpkg/status`)
}
