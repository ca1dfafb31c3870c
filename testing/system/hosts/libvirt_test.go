//go:build hosts

package hosts

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// libvirtd runs a system daemon in namespaces of its own, in which its fixed paths are empty. $1 is the test's directory.
// The daemon requires Debian's user for QEMU, which only the package with its services creates.
const libvirtd = `set -e
mount -t sysfs none /sys # lists the network devices of this namespace
for dir in /run /var/lib /var/log /var/cache /etc/libvirt /sys/fs/cgroup; do mount -t tmpfs -o mode=755 none $dir; done
{ grep -v ^libvirt-qemu: /etc/passwd; echo libvirt-qemu:x:64055:64055::/:/bin/false; } >/run/passwd
{ grep -v ^libvirt-qemu: /etc/group; echo libvirt-qemu:x:64055:; } >/run/group
mount --bind /run/passwd /etc/passwd
mount --bind /run/group /etc/group
# If only root may use KVM, libvirt probes QEMU again for nearly every command.
if [ -e /dev/kvm ]; then install -m 0 /dev/null /run/no-kvm; mount --bind /run/no-kvm /dev/kvm; fi
printf '%s\n' 'stdio_handler = "file"' 'cgroup_controllers = []' 'namespaces = []' 'security_driver = "none"' >/etc/libvirt/qemu.conf
printf '%s\n' "unix_sock_dir = \"$1\"" 'auth_unix_rw = "none"' 'unix_sock_rw_perms = "0700"' >/etc/libvirt/libvirtd.conf
PATH=$PATH:/usr/sbin exec libvirtd 2>"$1/daemon.log"`

// libvirtHost is a real libvirt daemon with the pools loggia, for the agent, and vms.
type libvirtHost struct {
	dir, uri string
	env      []string
}

func startLibvirt(t *testing.T) *libvirtHost {
	dir, err := os.MkdirTemp("", "libvirt") // unlike t.TempDir, it can be opened to QEMU's user
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	must(t, os.Chmod(dir, 0o755))
	h := &libvirtHost{dir: dir, uri: "qemu+unix:///system?socket=" + dir + "/libvirt-sock"}
	h.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "LIBVIRT_DEFAULT_URI=" + h.uri}

	daemon := exec.Command("sh", "-c", libvirtd, "sh", dir)
	daemon.Env, daemon.Stderr = h.env, os.Stderr
	daemon.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
	must(t, daemon.Start())
	t.Cleanup(func() {
		if _, _ = daemon.Process.Kill(), daemon.Wait(); t.Failed() {
			log, err := os.ReadFile(filepath.Join(dir, "daemon.log"))
			t.Logf("libvirtd's log (%v):\n%s", err, log)
		}
	})
	eventually(t, func() error {
		_, err := os.Stat(filepath.Join(dir, "libvirt-sock"))
		return err
	})
	for _, pool := range []string{"loggia", "vms"} {
		h.virsh(t, "pool-define-as", pool, "dir", "--target", filepath.Join(dir, pool))
		h.virsh(t, "pool-start", pool, "--build")
	}
	t.Cleanup(func() { // QEMU outlives the daemon
		for domain := range strings.FieldsSeq(h.virsh(t, "list", "--uuid")) {
			h.virsh(t, "destroy", domain)
		}
	})
	return h
}

func (h *libvirtHost) virsh(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, h.env, "virsh", append([]string{"--quiet"}, args...)...)
}

func (h *libvirtHost) setup(t *testing.T) hostSetup {
	virsh, err := exec.LookPath("virsh")
	must(t, err)
	// The driver changes the files itself, before each refresh.
	return hostSetup{driver: fmt.Sprintf("libvirt: {pool: loggia, path: %s/loggia, uri: %q}", h.dir, h.uri),
		env: h.env, programs: []string{virsh}, changing: ` pool-refresh `}
}

func (h *libvirtHost) revokedState() string { return usable }

func (h *libvirtHost) volume(image, version string) string {
	return filepath.Join(h.dir, "loggia", image+"-"+version+".qcow2")
}

// pointer returns the expansion of text in a shell that has read the pointer file, or "" if there is none.
func (h *libvirtHost) pointer(t *testing.T, image, text string) string {
	return run(t, h.env, "sh", "-c", `[ ! -e "$0" ] || { . "$0" && echo "`+text+`"; }`, filepath.Join(h.dir, "loggia", image+"-stable.env"))
}

func (h *libvirtHost) list(t *testing.T, image string) listing {
	l := listing{current: h.pointer(t, image, "$IMAGE_VERSION"), versions: map[string]string{}}
	listed := map[string]bool{}
	for row := range strings.Lines(h.virsh(t, "vol-list", "loggia")) {
		name := strings.Fields(row)[0]
		listed[name] = true
		version, ok := strings.CutPrefix(strings.TrimSuffix(name, ".qcow2"), image+"-")
		if ok && version != "stable.env" && version != "0.9.0" || name[0] == '.' && name != ".downloads" {
			l.versions[version] = usable
		}
	}
	files, err := os.ReadDir(filepath.Join(h.dir, "loggia"))
	must(t, err)
	for _, file := range files {
		if !listed[file.Name()] {
			l.versions[file.Name()] = "not a volume"
		}
	}
	return l
}

func (h *libvirtHost) wantDisk(t *testing.T, image, version, raw string) {
	want := h.volume(image, version) + " qcow2 x86_64 linux uefi"
	if got := h.pointer(t, image, "$IMAGE_DISK $IMAGE_FORMAT $IMAGE_ARCH $IMAGE_OS_TYPE $IMAGE_FIRMWARE"); got != want {
		t.Errorf("the pointer has %q, want %q", got, want)
	}
	wantSameDisk(t, h.volume(image, version), "qcow2", raw)
}

// unchanged returns a check that a file keeps its content.
func unchanged(t *testing.T, file string) func(*testing.T) {
	sum := func(t *testing.T) [sha256.Size]byte {
		content, err := os.ReadFile(file)
		must(t, err)
		return sha256.Sum256(content)
	}
	want := sum(t)
	return func(t *testing.T) {
		if sum(t) != want {
			t.Errorf("%s has changed", file)
		}
	}
}

func (h *libvirtHost) addForeign(t *testing.T, image string) func(*testing.T) {
	file := h.volume(image, "0.9.0")
	h.virsh(t, "vol-create-as", "loggia", filepath.Base(file), "1M", "--format", "qcow2")
	return unchanged(t, file)
}

// define defines a domain with one disk element.
func (h *libvirtHost) define(t *testing.T, name, disk string) {
	file := filepath.Join(t.TempDir(), "domain.xml")
	must(t, os.WriteFile(file, fmt.Appendf(nil, `<domain type="qemu"><name>%s</name><uuid>%.16x</uuid><memory unit="MiB">32</memory>
<os><type>hvm</type></os><devices>%s</devices></domain>`, name, sha256.Sum256([]byte(name)), disk), 0o600))
	h.virsh(t, "define", file)
}

func fileDisk(file, format string) string {
	return fmt.Sprintf(`<disk type="file"><driver type=%q/><source file=%q/><target dev="vda"/></disk>`, format, file)
}

// overlay creates a qcow2 file outside all pools, so that only a domain can lead the driver to it.
func (h *libvirtHost) overlay(t *testing.T, name, backing string) string {
	file := filepath.Join(h.dir, name+".qcow2")
	run(t, nil, "qemu-img", "create", "-f", "qcow2", "-b", backing, "-F", "qcow2", file)
	return file
}

// use starts a paused VM on an overlay. libvirt then gives the backing file to QEMU's user.
func (h *libvirtHost) use(t *testing.T, image, version string) *vm {
	name := image + "-" + version
	h.define(t, name, fileDisk(h.overlay(t, name, h.volume(image, version)), "qcow2"))
	h.virsh(t, "start", name, "--paused")
	checkBacking := unchanged(t, h.volume(image, version))
	return &vm{
		check: func(t *testing.T) {
			checkBacking(t)
			if state := h.virsh(t, "domstate", name); state != "paused" {
				t.Errorf("the VM %s is %s", name, state)
			}
		},
		delete: func(t *testing.T) {
			h.virsh(t, "destroy", name)
			h.virsh(t, "undefine", name)
		},
	}
}

func TestLibvirt(t *testing.T) {
	t.Parallel()
	runScenario(t, startLibvirt(t))
}

func TestLibvirtStartsAVMOnAPrivateVolume(t *testing.T) {
	t.Parallel()
	c, h := startCluster(t), startLibvirt(t)
	c.loggia(t, "encryption-set", "create", "keys")
	c.release(t, "db", "1.0.0", "--encryption-set", "keys")
	c.addAgent(t, "db", h.setup(t)).converge(t)

	info, err := os.Stat(h.volume("db", "1.0.0"))
	must(t, err)
	if owner := info.Sys().(*syscall.Stat_t).Uid; info.Mode() != 0o600 || owner != 64055 {
		t.Errorf("the volume has the mode %v and the owner %d", info.Mode(), owner)
	}
	h.use(t, "db", "1.0.0").check(t)
}

// A rollback only replaces the pointer file, so the scenario has no kill point in it. Here, every listing is one.
func TestLibvirtKilledDuringRollback(t *testing.T) {
	t.Parallel()
	c, h := startCluster(t), startLibvirt(t)
	c.loggia(t, "image", "create", "g/debian")
	setup := h.setup(t)
	setup.changing = ` vol-list `
	s := &scenario{t: t, cluster: c, platform: h, image: "debian", agent: c.addAgent(t, "debian", setup), current: "2.0.0",
		checkForeign: h.addForeign(t, "debian")}
	c.release(t, "debian", "1.0.0")
	s.agent.converge(t)
	c.loggia(t, "publish", c.disk(t, "debian", "2.0.0"), "g/debian/2.0.0")
	for point := 1; ; point += 2 {
		c.loggia(t, "channel", "set", "g/debian/stable", "2.0.0")
		s.agent.converge(t)
		c.loggia(t, "channel", "rollback", "g/debian/stable")
		if !s.killAndResume(point, listing{"1.0.0", map[string]string{"1.0.0": usable, "2.0.0": usable}}) {
			if point < 5 {
				t.Errorf("no kill point was after the switch; the last was %d", point-2)
			}
			return
		}
	}
}

// TestLibvirtSparesUsedVolumes gives one version each kind of user in turn.
func TestLibvirtSparesUsedVolumes(t *testing.T) {
	t.Parallel()
	c, h := startCluster(t), startLibvirt(t)
	c.loggia(t, "image", "create", "g/db")
	a := c.addAgent(t, "db", h.setup(t))
	c.release(t, "db", "1.0.0", "--data-disk", "3="+c.disk(t, "db", "data"))
	a.converge(t)
	base, data := h.volume("db", "1.0.0"), h.pointer(t, "db", "$IMAGE_LUN3")
	wantSameDisk(t, data, "qcow2", c.disk(t, "db", "data"))
	top := h.overlay(t, "top", h.overlay(t, "middle", base))
	h.define(t, "vm", fileDisk(top, "qcow2"))
	for _, version := range []string{"2.0.0", "3.0.0"} {
		c.release(t, "db", version)
		a.converge(t)
	}
	wantKept := func(reason string) {
		t.Helper()
		log, _, err := a.once(t, 0)
		if h.list(t, "db").versions["1.0.0"] != usable || err != nil || !strings.Contains(strings.ReplaceAll(log, `\"`, `"`), reason) {
			t.Fatalf("want the version kept with the reason %q; the agent ended with %v:\n%s", reason, err, log)
		}
	}
	wantKept(`in use by the domain "vm"`) // stopped, through 2 overlays

	h.virsh(t, "start", "vm", "--paused")
	h.define(t, "vm", "")
	wantKept(`in use by the domain "vm"`) // only until it stops
	h.virsh(t, "managedsave", "vm")
	wantKept(`in use by the domain "vm"`) // only in its saved state
	h.virsh(t, "managedsave-remove", "vm")

	h.define(t, "vm", fileDisk(top, "qcow2"))
	h.virsh(t, "snapshot-create-as", "vm", "--name=--before the update")
	h.define(t, "vm", "")
	wantKept(`in use by the snapshot "--before the update" of the domain "vm"`)
	h.virsh(t, "undefine", "vm", "--snapshots-metadata")

	h.define(t, "vm", fmt.Sprintf(`<disk type="volume"><driver type="qcow2"/><source pool="loggia" volume=%q/><target dev="vda"/></disk>`,
		filepath.Base(data)))
	wantKept(`in use by the domain "vm"`) // only the data disk, as a volume

	h.define(t, "vm", fileDisk(filepath.Join(h.dir, "unmounted.qcow2"), "qcow2"))
	wantKept(`may be in use: the domain "vm": qemu-img`)

	// The guest of a raw disk may write any header, so the chain of this file does not count.
	h.define(t, "vm", fileDisk(top, "raw"))
	detached := filepath.Join(h.dir, "vms", "detached.qcow2")
	run(t, nil, "qemu-img", "create", "-f", "qcow2", "-b", "../loggia/"+filepath.Base(base), "-F", "qcow2", detached)
	wantKept(`in use by the volume "detached.qcow2" of the pool "vms"`)

	must(t, os.Remove(detached))
	a.converge(t)
	if got := h.list(t, "db"); len(got.versions) != 2 || got.current != "3.0.0" {
		t.Errorf("without users, libvirt lists %+v", got)
	}
	if a.converge(t); a.changes(t) != 0 {
		t.Errorf("an agent without work refreshed the pool %d times", a.changes(t))
	}
}

// virtInstall runs the command of docs/platforms/libvirt.md with more options, and under emulation.
func (h *libvirtHost) virtInstall(t *testing.T, image string, options ...string) string {
	manual, err := os.ReadFile("../../../docs/platforms/libvirt.md")
	must(t, err)
	_, recipe, found := strings.Cut(string(manual), "\n    . /var/lib/libvirt/loggia/debian-stable.env &&")
	if !found {
		t.Fatal("the manual has no recipe that reads the pointer file")
	}
	recipe, _, _ = strings.Cut(recipe, "\n\n")
	script := `. "$0" &&` + strings.Replace(recipe, "pool=default", "pool=vms", 1) + ` --virt-type qemu --network none --graphics none "$@"`
	return run(t, h.env, "sh", append([]string{"-c", script, filepath.Join(h.dir, "loggia", image+"-stable.env")}, options...)...)
}

// TestLibvirtFirmware checks which firmware libvirt selects for the pointer's values.
func TestLibvirtFirmware(t *testing.T) {
	t.Parallel()
	c, h := startCluster(t), startLibvirt(t)
	for _, image := range []struct {
		name, definition string
		trusted          bool
	}{
		{"linux", `"osType": "Linux"`, false},
		{"windows", `"osType": "Windows", "features": [{"name": "SecurityType", "value": "TrustedLaunch"}]`, true},
	} {
		body := fmt.Sprintf(`{%s, "hyperVGeneration": "V2", "architecture": "x64", "osState": "Generalized",
"publisher": "g", "offer": "o", "sku": %q}`,
			image.definition, image.name)
		request, err := http.NewRequest("PUT", c.Address(region)+"/v1/galleries/g/images/"+image.name, strings.NewReader(body))
		must(t, err)
		request.Header = http.Header{"Authorization": {"Bearer " + c.Token()}, "Content-Type": {"application/json"}}
		response, err := c.HTTP(region).Do(request)
		must(t, err)
		result, err := io.ReadAll(response.Body)
		if response.Body.Close(); err != nil || response.StatusCode >= 300 {
			t.Fatalf("create %s: %s (%v)", image.name, result, err)
		}
		c.release(t, image.name, "1.0.0")
		c.addAgent(t, image.name, h.setup(t)).converge(t)

		xml := h.virtInstall(t, image.name, "--name", image.name, "--print-xml")
		tpm := regexp.MustCompile(`(?s)<tpm.*</tpm>`) // starting with one would need swtpm
		if tpm.MatchString(xml) != image.trusted || !strings.Contains(xml, map[bool]string{false: "/linux/", true: "/win/"}[image.trusted]) {
			t.Errorf("%s has the wrong TPM or OS:\n%s", image.name, xml)
		}
		file := filepath.Join(t.TempDir(), "domain.xml")
		must(t, os.WriteFile(file, []byte(tpm.ReplaceAllString(xml, "")), 0o600))
		h.virsh(t, "create", file, "--paused")
		xml = h.virsh(t, "dumpxml", image.name)
		if !strings.Contains(xml, "OVMF_CODE") || strings.Contains(xml, "secure='yes'") != image.trusted {
			t.Errorf("%s has the wrong firmware:\n%s", image.name, xml)
		}
		h.virsh(t, "destroy", image.name)
	}
}

func TestLibvirtBootsAVM(t *testing.T) {
	t.Parallel()
	c, h := startCluster(t), startLibvirt(t)
	c.loggia(t, "image", "create", "g/debian", "--generation", "V1")
	c.loggia(t, "publish", filepath.Join(os.Getenv("LOGGIA_IMAGES"), "boot.raw"), "g/debian/1.0.0")
	c.loggia(t, "channel", "set", "g/debian/stable", "1.0.0")
	a := c.addAgent(t, "debian", h.setup(t))
	a.converge(t)
	console := filepath.Join(h.dir, "console.log")
	h.virtInstall(t, "debian", "--serial", "file,path="+console)

	// The guest reads most of its files after this, so it also shows that a revocation does not harm it.
	c.loggia(t, "version", "revoke", "g/debian/1.0.0", "--reason", "bad kernel")
	if a.converge(t); h.list(t, "debian").current != "" {
		t.Fatal("the pointer names the revoked version")
	}
	eventually(t, func() error {
		text, err := os.ReadFile(console)
		if !strings.Contains(string(text), "debian login:") {
			return fmt.Errorf("no login prompt (%v); the console has:\n%s", err, text)
		}
		return nil
	})
}
