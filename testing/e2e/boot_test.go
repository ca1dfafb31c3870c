package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"loggia/testing/harness/fakeqemu"
)

func TestBootTestCommand(t *testing.T) {
	t.Parallel()
	u, dir := startDev(t, "west").with("PATH="+fakeqemu.Install(t)), t.TempDir()
	file := func(name string, content []byte) string {
		writeIn(t, dir, name, string(content))
		return filepath.Join(dir, name)
	}
	sound, blank := file("sound.raw", fakeqemu.Disk("arguments", "dhcp", "print a login: ")), file("blank.raw", make([]byte, 1<<20))
	lastByte, log := file("last.raw", append(make([]byte, 1<<20-1), 1)), filepath.Join(dir, "serial")
	hole := file("hole.raw", nil)
	if err := os.Truncate(hole, 1<<30); err != nil {
		t.Fatal(err)
	}
	u.ok(t, "apply", "-f", file("gallery.yaml", []byte(`galleries: {g: {images: {
  bios: {osType: Windows, generation: V1}, secure: {features: {SecurityType: TrustedLaunch}}}}}`)))
	for name, disk := range map[string]string{"bios": sound, "secure": sound, "blank": blank, "hole": hole, "last": lastByte} {
		args := []string{"publish", disk, "g/" + name + "/1.0.0", "--data-disk", "3=" + blank}
		if disk == blank || disk == hole {
			u.fails(t, 2, []string{"all zeros", "--as-is"}, args...)
			args = append(args, "--as-is")
		}
		u.ok(t, args...)
	}

	host := u.with("LOGGIA_FILE="+sound, "LOGGIA_FORMAT=raw", "LOGGIA_UEFI=false", "LOGGIA_LUNS=3", "LOGGIA_FILE_3="+blank)
	for _, c := range []struct {
		args []string
		want []string // in the output, or in QEMU's arguments
	}{
		{[]string{"g/bios/latest"}, []string{"g/bios/1.0.0 passed", "x64, BIOS", "ide-hd,bus=sata1.0", "e1000e"}},
		{[]string{"g/secure/1.0.0"}, []string{"Secure Boot", "smm=on"}},
		{[]string{"g/secure/1.0.0", "--secure-boot=false", "--emulate"}, []string{"x64, UEFI, emulated"}},
		{[]string{sound, "--architecture", "arm64", "-o", "json"}, []string{`"passed": true`, "virt,"}},
		{nil, []string{"x64, BIOS", "drive=disk2"}},
		{[]string{sound, "--disk-bus", "scsi", "--network-card", "e1000", "--mac", "02-00-00-00-00-01"},
			[]string{"scsi disks, e1000 network card", "scsi-hd,bus=scsi0.0", "scsi-cd,bus=scsi1.0", "e1000,", "mac=02:00:00:00:00:01"}},
	} {
		out, arguments := host.ok(t, append([]string{"boot-test", "--serial-log", log}, c.args...)...), loadText(t, log)
		for _, want := range append(c.want, "restrict=on", "id=disk0,format=raw,snapshot=on") {
			if !strings.Contains(out+arguments, want) || strings.Contains(arguments, sound) {
				t.Errorf("%v: want %q and no disk file in %s%s", c.args, want, out, arguments)
			}
		}
	}

	// This guest has a network only with QEMU's default MAC address.
	bound := file("bound.raw", fakeqemu.Disk("arguments", "need mac=52:54:00:12:34:56", "dhcp", "print a login: "))
	u.ok(t, "boot-test", bound, "--mac", "52:54:00:12:34:56")
	first, second := u.ok(t, "boot-test", sound, "-o", "json"), u.ok(t, "boot-test", sound, "-o", "json")
	mac := regexp.MustCompile(`"mac": "52:54:00:\S+"`)
	if mac.FindString(first) == mac.FindString(second) {
		t.Errorf("the MAC address is not random: %s%s", first, second)
	}

	proxmox := host.with("LOGGIA_DISK_BUS=scsi", "LOGGIA_NETWORK_CARD=ne2k_pci")
	for flag, want := range map[string]string{"--emulate": "BIOS, scsi disks, ", "--disk-bus=sata": "BIOS, sata disks, "} {
		if r := proxmox.run(t, "boot-test", flag); r.code != 0 || !strings.Contains(r.out, want) || !strings.Contains(r.err, "ne2k_pci") {
			t.Errorf("a check with %s: %+v", flag, r)
		}
	}

	u.fails(t, 2, []string{"omit --no-network"}, "boot-test", sound, "--require", "ssh", "--no-network")
	u.fails(t, 2, []string{"Windows"}, "boot-test", "g/bios/1.0.0", "--require", "cloud-init")
	u.fails(t, 9, []string{"serial: No bootable device", "nothing to boot; saw no address"}, "boot-test", "g/blank/1.0.0")
	u.fails(t, 3, []string{"could not test"}, "boot-test", "g/blank/2.0.0")
	u.with("PATH="+dir).fails(t, 1, []string{"could not test", "package qemu-system-arm"}, "boot-test", sound, "--architecture", "Arm64")
	u.fails(t, 2, []string{"LOGGIA_FILE"}, "boot-test")
	u.fails(t, 2, []string{"is not a file"}, "boot-test", "g/bios/1.0.0", "--as-is")
	u.fails(t, 2, []string{"need UEFI"}, "boot-test", "g/bios/1.0.0", "--secure-boot")
	for _, bad := range [][2]string{{"--expect", ""}, {"--expect", "("}, {"--timeout", "0s"}, {"--memory", "1"}, {"--generation", "V3"},
		{"--disk-bus", "ide"}, {"--network-card", "x"}, {"--mac", "01:00:00:00:00:01"}, {"--mac", "x"}, {"--require", "rdp"},
		{"--serial-log", sound}, {"--screenshot", sound}} {
		u.fails(t, 2, bad[:], "boot-test", sound, bad[0], bad[1])
	}
}
