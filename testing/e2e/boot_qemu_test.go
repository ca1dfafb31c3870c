//go:build full && boot

package e2e

import (
	"errors"
	"flag"
	"fmt"
	"image/png"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Kernel arguments that select what the guest does.
const (
	serialConsole = " console=ttyS0"
	noCloudInit   = " cloud-init=disabled"
	noSSH         = " systemd.mask=ssh.service"
	plainDebian   = serialConsole + noCloudInit + noSSH
)

// soundRuns is how often each sound image must pass, since a false failure may be rare.
var soundRuns = flag.Int("sound-runs", 3, "how often TestQEMUImages boots each sound image")

// debianVariant copies the image "guest" of scripts/images.sh to path, sets its kernel arguments and runs the shell
// commands of change. In them, "put FILE" writes standard input to a file of the guest.
//
// The network card keeps its name, because systemd-networkd 252 gives up on DHCP if a rename comes at the wrong moment.
func debianVariant(t *testing.T, path, arguments, change string) string {
	t.Helper()
	u := user{environment(t.TempDir(), "guest="+filepath.Join(os.Getenv("LOGGIA_IMAGES"), "guest.raw"), "disk="+path,
		"arguments=root=/dev/vda2 quiet no_timer_check net.ifnames=0"+arguments)}
	runScript(t, u, t.TempDir(), `
		put() { cat >file; printf 'cd %s\nrm %s\nwrite file %s\n' "${1%/*}" "${1##*/}" "${1##*/}" | /sbin/debugfs -w "$disk?offset=$((128 << 20))"; }
		cp --sparse=always "$guest" "$disk"
		printf '[Manager]\nDefaultDeviceTimeoutSec=900\nDefaultTimeoutStartSec=900\n' | put /etc/systemd/system.conf # for a busy host
		echo "DEFAULT vmlinuz initrd=initrd $arguments" | mcopy -o -i "$disk@@1M" - ::syslinux.cfg
		printf 'linux /vmlinuz\ninitrd /initrd\noptions %s\n' "$arguments" | mcopy -i "$disk@@1M" - ::loader/entries/debian.conf
		`+change)
	return path
}

func TestQEMUImages(t *testing.T) {
	t.Parallel()
	const (
		passed      = `passed .*: saw an address from DHCP and `
		noSign      = `no login prompt, SSH, RDP or end of cloud-init`
		nothing     = `; saw no address from DHCP and ` + noSign
		onlyAddress = `; saw an address from DHCP, but ` + noSign
		wipeLoader  = `dd if=/dev/zero of="$disk" bs=440 count=1 conv=notrunc; `
		unit        = `printf '[Unit]\nDefaultDependencies=no\nBefore=%s\n[Service]\nType=oneshot\nExecStart=%s\n' `
		extraUnit   = ` | put /etc/systemd/system/extra.service`
		wantExtra   = " systemd.wants=extra.service"
		// The second initrd also has drivers for SCSI and the network, and an SSH server.
		secondInitrd = `mdel -i "$disk@@1M" ::initrd; mren -i "$disk@@1M" ::initrd2 ::initrd; `
		// As in Ubuntu's cloud images, GRUB first tries without an initrd, and notes that it has.
		grubFallback = `mcopy -i "$disk@@1M" ::boot.img ::core.img .
			dd if=boot.img of="$disk" bs=440 count=1 conv=notrunc; dd if=core.img of="$disk" seek=1 conv=notrunc
			{ echo '# GRUB Environment Block'; printf '#%.0s' $(seq 999); } | mcopy -i "$disk@@1M" - ::grubenv
			printf '%s\n' load_env 'if [ "$tried" = 1 ]; then' "linux /vmlinuz $arguments" 'initrd /initrd' else \
				'set tried=1' 'save_env tried' "linux /vmlinuz $arguments panic=-1" fi boot | mcopy -i "$disk@@1M" - ::grub.cfg`
	)
	for _, c := range []struct{ name, arguments, change, flags, lastLine string }{
		{"BIOS", plainDebian, "", "", passed + "a login prompt"},
		{"UEFI", plainDebian, wipeLoader + `/sbin/sfdisk --no-tell-kernel --part-type "$disk" 1 ef`, "--generation V2", passed + "a login prompt"},
		{"cloud-init", noSSH, "", "", passed + "the end of cloud-init"},
		{"no serial console", noCloudInit, "", "", passed + "a response from SSH"},
		{"no boot loader", plainDebian, wipeLoader, "--timeout 20s", nothing},
		{"no init", plainDebian, `echo broken | put /usr/lib/systemd/systemd; echo broken | put /usr/bin/dash`, "",
			"the shell of its initramfs" + nothing},
		// A mount fails once the guest has its address.
		{"emergency mode", serialConsole + noCloudInit + wantExtra, `echo 'none /srv missing defaults' | put /etc/fstab; ` +
			unit + `srv.mount '/lib/systemd/systemd-networkd-wait-online --timeout=0'` + extraUnit, "", "emergency mode" + onlyAddress},
		{"no network", plainDebian + " systemd.mask=systemd-networkd.service", "", "--timeout 5m",
			"the time ran out; saw a login prompt, but no address from DHCP"},
		{"hang after DHCP", serialConsole + noCloudInit + wantExtra, unit + `sysinit.target 'sleep infinity'` + extraUnit, "--timeout 5m",
			"the time ran out" + onlyAddress},
		{"wrong firmware", plainDebian, `mdeltree -i "$disk@@1M" ::EFI`, "--generation V2", "the firmware found nothing to boot" + nothing},
		{"GRUB fallback", plainDebian, grubFallback, "", passed + "a login prompt since the last restart"},
		{"SCSI", plainDebian + " root=/dev/sda2", secondInitrd, "--disk-bus scsi", passed + "a login prompt"},
		{"requirements", serialConsole, "", "--require ssh,cloud-init",
			passed + "(a login prompt|the end of cloud-init)"},
		{"no SCSI driver", plainDebian + " root=/dev/sda2", "", "--disk-bus scsi", "the shell of its initramfs" + nothing},
		{"SSH in the initramfs", plainDebian + " locked", secondInitrd, "",
			`the boot is still waiting; .* a response from SSH, but no progress after "Please unlock disk root:.*"`},
		{"lease of the initramfs", plainDebian + " init=/bin/bash -- /etc/try", secondInitrd +
			`echo "/usr/lib/klibc/bin/ipconfig eth0; ip address flush eth0
			printf 'debian login: '; sleep 15; systemctl poweroff -ff" | put /etc/try`, "",
			"the guest powered off; saw a login prompt, but no answer at the address from DHCP"},
		{"read-only root", serialConsole + " ro systemd.mask=systemd-remount-fs.service", "", "--require cloud-init",
			`units failed during the boot: .*cloud-init.*\n.*cloud-init failed; .* no success of cloud-init`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir, runs, code := t.TempDir(), 1, 9
			if strings.HasPrefix(c.lastLine, passed) {
				runs, code = *soundRuns, 0
			}
			disk, screen := debianVariant(t, filepath.Join(dir, "disk.raw"), c.arguments, c.change), filepath.Join(dir, "screen.png")
			for range runs { // the image also has a loader for UEFI, which would be the default
				cmd := user{environment(dir)}.command(append(strings.Fields("boot-test --emulate --timeout 15m --generation V1 "+c.flags),
					disk, "--screenshot", screen)...)
				out, err := cmd.CombinedOutput()
				t.Logf("%s", out)
				if cmd.ProcessState.ExitCode() != code || !regexp.MustCompile(c.lastLine+`( since the last restart)?\n$`).Match(out) {
					t.Fatalf("%v; want the exit code %d and a last line with %q", err, code, c.lastLine)
				}
				if _, err := png.Decode(strings.NewReader(loadText(t, screen))); err != nil {
					t.Errorf("screenshot: %v", err)
				}
			}
		})
	}
}

func TestQEMURollout(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	debianVariant(t, filepath.Join(dir, "debian-1.raw"), plainDebian, "")
	debianVariant(t, filepath.Join(dir, "debian-2.raw"), plainDebian+" init=/bin/false", "")
	rollOutBrokenImage(t, startPipeline(t, dir, os.Getenv("PATH")), "the kernel panicked")
}

func TestQEMUGuide(t *testing.T) {
	t.Parallel()
	finish := startGuide(t, os.Getenv("PATH"))
	finish()
}

// The guest of a qcow2 file overwrites its data disk, and tries to reach a server on the host.
func TestQEMUIsolation(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	dir, port, data := t.TempDir(), strings.TrimPrefix(server.URL, "http://127.0.0.1:"), "data\n"+strings.Repeat("\x00", 1<<20-5)
	writeIn(t, dir, "data.raw", data)
	debianVariant(t, filepath.Join(dir, "os.raw"), plainDebian+" init=/bin/bash -- /etc/try", `put /etc/try <<'END'
		modprobe virtio_net; card=$(ls /sys/class/net | grep ^e)
		ip address add 10.0.2.15/24 dev $card; ip link set $card up
		timeout 10 bash -c ': </dev/tcp/10.0.2.2/`+port+`' && host=reached
		before=$(head -1 /dev/vdb); echo changed >/dev/vdb; sync
		echo "result: $before $(head -1 /dev/vdb) ${host:-isolated} $(ip neighbor | grep -c lladdr)"; sleep infinity
END`)
	runScript(t, user{environment(dir)}, dir, `qemu-img convert -O qcow2 os.raw disk.qcow2
		loggia boot-test disk.qcow2 --emulate --data-disk 0=data.raw --no-network --expect '^result: .* \d$' --serial-log serial`)
	// The 1 is QEMU's gateway, which shows that the guest's network card works.
	if serial := loadText(t, filepath.Join(dir, "serial")); !strings.Contains(serial, "result: data changed isolated 1") {
		t.Error(serial)
	}
	if loadText(t, filepath.Join(dir, "data.raw")) != data {
		t.Error("the guest has changed its disk's file")
	}
}

func TestQEMUDiesWithTheCommand(t *testing.T) {
	dir := t.TempDir()
	writeIn(t, dir, "halts.raw", "\xf4\xeb\xfd"+strings.Repeat("\x00", 507)+"\x55\xaa"+strings.Repeat("\x00", 1<<20))
	writeIn(t, dir, "serial", "")
	cmd := user{environment(dir)}.command("boot-test", "halts.raw", "--generation", "V1", "--emulate", "--serial-log", "serial")
	cmd.Dir = dir
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	eventually(t, "the guest to run", func() error {
		if loadText(t, filepath.Join(dir, "serial")) == "" {
			return errors.New("it has printed nothing")
		}
		return nil
	})
	pid, err := exec.Command("pgrep", "-P", fmt.Sprint(cmd.Process.Pid), "qemu").Output()
	if err = errors.Join(err, cmd.Process.Kill()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "QEMU to end", func() error {
		if line, _ := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/cmdline"); len(line) > 0 {
			return errors.New("it still runs")
		}
		return nil
	})
}
