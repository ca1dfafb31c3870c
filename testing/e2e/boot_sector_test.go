//go:build full && boot

package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

// bootSector returns a disk whose guest prints first on the serial port, and second after a restart. The byte 1 in a
// text restarts the guest.
func bootSector(first, second string) string {
	const code = "\xfa\xfc\x31\xc0\x8e\xd8" + // cli; cld; xor ax,ax; mov ds,ax
		"\xb0\x48\xe6\x70\xe4\x71" + // read byte 0x48 of the CMOS memory, which a restart keeps
		"\xbe\x40\x7c\x84\xc0\x74\x03\xbe\x00\x7d" + // mov si,first; test al,al; jz +3; mov si,second
		"\xb0\x48\xe6\x70\xe6\x71" + // set that byte
		"\xba\xf8\x03" + // mov dx,COM1
		"\xac\x3c\x01\x76\x03\xee\xeb\xf8" + // next: lodsb; cmp al,1; jbe +3; out dx,al; jmp next
		"\x72\x06\xba\xf9\x0c\xb0\x06\xee" + // jb +6; reset through port 0xcf9
		"\xf4\xeb\xfd" // halt
	disk := make([]byte, 8<<20)
	copy(disk, code)
	copy(disk[0x40:0xff], first)
	copy(disk[0x100:439], second)
	copy(disk[510:], "\x55\xaa")
	return string(disk)
}

func TestQEMUSectors(t *testing.T) {
	t.Parallel()
	const (
		prompt = "\r\ndebian login: "
		noRoot = "\r\nKernel panic - not syncing: VFS: Unable to mount root fs\r\n"
		timer  = "\r\nKernel panic - not syncing: IO-APIC + timer doesn't work!\r\n\x01"
		failed = "\r\n[FAILED] Failed to start cloud-init.service - Initial cloud-init job.\r\n"
	)
	for _, c := range []struct {
		name, first, second, flags string
		code                       int
		want                       string
	}{
		{"panic and fallback", noRoot + "\x01", prompt, "", 0, "restarted after a kernel panic"},
		{"panic at every start", noRoot + "\x01", noRoot + "\x01", "", 9, "the kernel panicked"},
		{"endless restarts", "\x01", "\x01", "", 9, "the guest keeps restarting"},
		{"panic without a restart", noRoot, "", "", 9, "the kernel panicked"},
		{"timer panic", timer, timer, "", 1, "could not test: this machine may be at fault"},
		{"automatic login", "\r\nlocalhost login: core (automatic login)\r\n", "", "", 0, "a login prompt"},
		{"prompt after a message", "\r\n[  OK  ] Started app.service.debian login: ", "", "", 0, "a login prompt"},
		{"last login", "\r\nLast login: Mon\r\n" + noRoot, "", "", 9, "saw no login prompt"},
		{"failed unit", failed + prompt, "", "", 0, "failed during the boot: cloud-init.service"},
		{"failed requirement", failed + prompt, "", "--require cloud-init", 9, "cloud-init failed"},
		{"SCSI and vmxnet3", prompt, "", "--disk-bus scsi --network-card vmxnet3", 0, "scsi disks"},
		{"SATA and e1000", prompt, "", "--disk-bus sata --network-card e1000", 0, "sata disks"},
		{"e1000e", prompt, "", "--network-card e1000e", 0, "e1000e network card"},
		{"rtl8139", prompt, "", "--network-card rtl8139", 0, "rtl8139 network card"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			writeIn(t, dir, "disk.raw", bootSector(c.first, c.second))
			args := strings.Fields("boot-test --emulate --no-network --memory 128MiB --generation V1 " + c.flags)
			r := user{environment(dir)}.run(t, append(args, filepath.Join(dir, "disk.raw"))...)
			if r.code != c.code || !strings.Contains(r.out+r.err, c.want) {
				t.Errorf("want the exit code %d and %q: %+v", c.code, c.want, r)
			}
		})
	}
}

func TestQEMUGPTForBIOS(t *testing.T) {
	t.Parallel()
	u, dir := startDev(t, "west").user, t.TempDir()
	writeIn(t, dir, "disk.raw", bootSector("\r\ndebian login: ", ""))
	runScript(t, u, dir, `
		printf 'label: gpt\nsize=1MiB, type=21686148-6449-6E6F-744E-656564454649\ntype=linux\n' | /sbin/sfdisk -q --wipe never disk.raw
		loggia boot-test disk.raw --emulate --no-network --memory 128MiB | grep 'passed.*BIOS'
		loggia publish disk.raw g/bios/1.0.0
		loggia boot-test g/bios/1.0.0 --emulate --no-network --memory 128MiB | grep 'passed.*BIOS'
		loggia image create g/uefi --generation V2
		loggia publish disk.raw g/uefi/1.0.0 2>&1 | grep -e '--generation V1'
		loggia boot-test g/uefi/1.0.0 --emulate --memory 256MiB 2>errors || test $? = 9
		grep 'needs --generation V1' errors`)
}
