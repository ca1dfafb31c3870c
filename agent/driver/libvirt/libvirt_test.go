//go:build unix

package libvirt

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"loggia/agent/driver"
)

// These tests cover what a real daemon does not do on request. testing/system/hosts runs the driver against one.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want %q", err, text)
	}
}

// fakeCommands replaces virsh and qemu-img with the branches of a case statement on their arguments. Other commands print
// nothing.
func fakeCommands(t *testing.T, branches string) {
	dir := t.TempDir()
	for _, name := range []string{"virsh", "qemu-img"} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\ncase \"$*\" in\n"+branches+"\nesac\n"), 0o700))
	}
	t.Setenv("PATH", dir)
}

func newDriver(t *testing.T) *libvirt {
	d, err := New(Config{Pool: "p", Path: t.TempDir()}, driver.Env{Name: "debian", Channel: "stable", WorkDir: t.TempDir()})
	must(t, err)
	return d.(*libvirt)
}

func TestNewChecksTheConfiguration(t *testing.T) {
	for _, c := range []struct {
		config Config
		want   string
	}{
		{Config{Path: "/p"}, "pool"},
		{Config{Pool: "--all", Path: "/p"}, "pool"},
		{Config{Pool: "p"}, "path"},
		{Config{Pool: "p", Path: "relative"}, "path"},
		{Config{Pool: "p", Path: "/p,format=raw"}, "path"},
		{Config{Pool: "p", Path: "/p", Format: "vhd"}, "format"},
		{Config{Pool: "p", Path: "/p", URI: "qemu+ssh://host/system"}, "uri"},
	} {
		_, err := New(c.config, driver.Env{Name: "debian", Channel: "stable"})
		wantError(t, err, c.want+` "`)
	}
}

func TestPlanRefusesAnUnsuitablePool(t *testing.T) {
	d := newDriver(t)
	for want, answer := range map[string]string{
		"has the type rbd":     `echo '<pool type="rbd"/>'`,
		"has the directory /,": `echo '<pool type="dir"><target><path>/</path></target></pool>'`,
		"not found":            "echo not found >&2; exit 1",
	} {
		fakeCommands(t, "*pool-dumpxml*) "+answer+" ;;")
		_, err := d.Plan(t.Context(), driver.Release{})
		wantError(t, err, want)
	}
}

func TestRefreshIsReadBack(t *testing.T) {
	d := newDriver(t)
	fakeCommands(t, "*vol-list*) echo ' a.qcow2   "+d.Path+"/a.qcow2' ;;")
	wantError(t, d.syncPool(t.Context(), []string{d.Path + "/a.qcow2"}), "still out of date")
}

func TestUsage(t *testing.T) {
	d := newDriver(t)
	base, link := filepath.Join(d.Path, "base"), filepath.Join(t.TempDir(), "link")
	must(t, os.WriteFile(base, nil, 0o600))
	must(t, os.Symlink(base, link))
	domain := func(disk string) string {
		return `*" list --all --uuid") echo 1 ;; *" dumpxml"*) echo '<domain><name>vm</name><devices><disk>` + disk + `</disk></devices></domain>' ;;`
	}
	const qcow2, rbd = `<driver type="qcow2"/>`, `<source protocol="rbd"/>`
	for _, c := range []struct{ name, branches, want string }{
		{"no domains", "", ""},
		{"empty drive", domain(`<driver type="raw"/>`), ""},
		{"raw network disk", domain(rbd), ""},
		{"network disk with a known chain", domain(qcow2 + rbd + `<backingStore/>`), ""},
		{"link", domain(`<source file="` + link + `"/>`), "in use by"},
		{"chain in the XML", domain(qcow2 + rbd + `<backingStore><source file="` + base + `"/></backingStore>`), "in use by"},
		{"block job", domain(rbd + `<mirror><source file="` + base + `"/></mirror>`), "in use by"},
		{"block device", domain(qcow2+`<source dev="/dev/x"/>`) + `info*) echo '[{"filename": "` + base + `"}]' ;;`, "in use by"},
		{"network disk with an unknown chain", domain(qcow2 + rbd), "may be in use"},
		{"JSON in a chain", domain(qcow2+`<source file="/x"/>`) + `info*) echo '[{"filename": "json:{}"}]' ;;`, "may be in use"},
		{"qemu-img prints nothing", domain(qcow2 + `<source file="/x"/>`), "may be in use"},
		{"bad XML", domain("<"), "may be in use"},
		{"list fails", "*' list '*) exit 1 ;;", "may be in use"},
		{"snapshot-list fails", domain("") + "*snapshot-list*) exit 1 ;;", "may be in use"},
		{"vol-path fails", domain(`<source pool="p" volume="v"/>`) + "*vol-path*) exit 1 ;;", "may be in use"},
		{"pool-list fails", "*pool-list*) exit 1 ;;", "may be in use"},
	} {
		fakeCommands(t, c.branches)
		err := d.checkUnused(t.Context(), []string{base})
		if c.want == "" && err != nil || c.want != "" && (!errors.Is(err, driver.ErrInUse) || !strings.HasPrefix(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

func TestPointerValuesStayText(t *testing.T) {
	d := newDriver(t)
	r := driver.Release{Version: "1'; exit 3; '$HOME", OSType: "Windows", Architecture: "Arm64", UEFI: true, SecureBoot: true, TPM: true,
		Disks: []driver.Disk{{LUN: -1, Size: 1<<30 + 1}, {LUN: 2, Size: 1 << 30}}}
	o := driver.Object{Data: variables(r, []string{"/os", "/data"}, "raw")}
	must(t, d.pointer.set(&o, nil))
	out, err := exec.Command("/bin/sh", "-c", `. "$0" && echo "$IMAGE_VERSION|$IMAGE_ARCH $IMAGE_OS_TYPE $IMAGE_FIRMWARE $IMAGE_TPM`+
		` $IMAGE_DISK $IMAGE_DISK_GIB $IMAGE_LUN2 $IMAGE_LUN2_GIB"`, d.pointer.path).Output()
	if want := r.Version + "|aarch64 windows uefi-secureboot default /os 2 /data 1\n"; err != nil || string(out) != want {
		t.Errorf("got %q (%v), want %q", out, err, want)
	}
}

func TestForeignPointerIsKept(t *testing.T) {
	p, o := newDriver(t).pointer, &driver.Object{}
	otherAgent := newDriver(t).pointer
	otherAgent.path = p.path
	for name, create := range map[string]func() error{
		"empty file":    func() error { return os.WriteFile(p.path, nil, 0o600) },
		"broken link":   func() error { return os.Symlink("missing", p.path) },
		"another agent": func() error { return otherAgent.set(o, nil) },
	} {
		must(t, create())
		wantError(t, p.set(o, nil), "did not write it")
		if err := errors.Join(p.set(nil, nil), os.Remove(p.path)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSwitchRemovesThePointerOfAnEarlierPath(t *testing.T) {
	earlier, d := newDriver(t), newDriver(t)
	earlier.pointer.header = d.pointer.header
	old, current := driver.Object{Files: []string{earlier.Path + "/a"}}, driver.Object{Files: []string{d.Path + "/a"}}
	must(t, earlier.pointer.set(&old, nil))
	fakeCommands(t, "*vol-list*) echo "+d.pointer.path+" ;;")
	must(t, d.Switch(t.Context(), &current, []driver.Object{old, current}))
	if exists(earlier.pointer.path) || !exists(d.pointer.path) {
		t.Error("want only the pointer of the configured path")
	}
}

func FuzzQCOW2BackingName(f *testing.F) {
	const overlay = "QFI\xfb\x00\x00\x00\x03" + "\x00\x00\x00\x00\x00\x00\x00\x14" + "\x00\x00\x00\x04" + "base"
	if name, err := qcow2BackingName(strings.NewReader(overlay)); name != "base" || err != nil {
		f.Fatalf("got %q (%v)", name, err)
	}
	f.Add([]byte(overlay))
	f.Add([]byte(overlay[:22]))
	f.Add([]byte("QFI\xfb" + strings.Repeat("\xff", 16)))
	f.Fuzz(func(t *testing.T, data []byte) {
		if name, err := qcow2BackingName(bytes.NewReader(data)); err != nil || !bytes.Contains(data, []byte(name)) {
			t.Errorf("got %q (%v)", name, err)
		}
	})
}

func TestPointerOutlivesTheStateDirectory(t *testing.T) {
	d := newDriver(t)
	volume := filepath.Join(d.Path, "debian-1.0.0.qcow2")
	must(t, os.WriteFile(volume, nil, 0o600))
	o := driver.Object{ID: volume, Files: []string{volume}, Data: map[string]string{"IMAGE_DISK": volume}}
	must(t, d.pointer.set(&o, nil))
	if _, err := d.Find(t.Context(), nil); err == nil {
		t.Error("a pointer to an unknown volume was accepted")
	}
	d.pointer = newPointer(d.Path, driver.Env{Name: "debian", Channel: "stable", WorkDir: "moved"})
	_, err := d.Find(t.Context(), []driver.Object{o})
	must(t, errors.Join(err, d.pointer.set(nil, []driver.Object{o})))
	if exists(d.pointer.path) {
		t.Error("the pointer was left")
	}
}
