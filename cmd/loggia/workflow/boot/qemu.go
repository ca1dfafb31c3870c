package boot

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// qemu is an installation that can run one kind of machine.
type qemu struct {
	program  string
	kvm      bool
	firmware firmware // only for UEFI
}

// target has the names that differ between architectures.
type target struct{ goarch, architecture, machine, qemuPackage, firmwarePackage string }

func (m Machine) target() target {
	if m.Arm64 {
		return target{"arm64", "aarch64", "virt", "qemu-system-arm", "qemu-efi-aarch64 (Debian, Ubuntu) or edk2-aarch64"}
	}
	return target{"amd64", "x86_64", "q35", "qemu-system-x86", "ovmf (Debian, Ubuntu) or edk2-ovmf"}
}

func (t target) isNative() bool { return runtime.GOOS == "linux" && runtime.GOARCH == t.goarch }

func kvmOpens(m Machine) bool {
	if !m.target().isNative() {
		return false
	}
	device, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0)
	return err == nil && device.Close() == nil
}

func findQEMU(m Machine) (q qemu, err error) {
	t := m.target()
	name := "qemu-system-" + t.architecture
	if q.program, err = exec.LookPath(name); err != nil && t.isNative() {
		q.program, err = exec.LookPath("/usr/libexec/qemu-kvm") // RHEL
	}
	if err != nil {
		return q, fmt.Errorf("%s is not on the PATH; install the package %s (Debian, Ubuntu) or its equivalent", name, t.qemuPackage)
	}
	if m.UEFI {
		q.firmware, err = findFirmware(m, "/etc/qemu/firmware", filepath.Join(q.program, "../../share/qemu/firmware"),
			"/usr/share/qemu/firmware")
	}
	return q, err
}

// firmware is a descriptor that follows QEMU's firmware.json specification.
type firmware struct {
	Interfaces []string `json:"interface-types"`
	Features   []string
	Mapping    struct {
		Executable flashFile
		Variables  flashFile `json:"nvram-template"`
	}
	Targets []struct {
		Architecture string
		Machines     []string
	}
}

type flashFile struct{ Filename, Format string }

func findFirmware(m Machine, dirs ...string) (firmware, error) {
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // sorted by name, which is the order of priority
		for _, entry := range entries {
			var f firmware
			text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
			if err == nil && json.Unmarshal(text, &f) == nil && f.suits(m) {
				return f, nil
			}
		}
	}
	return firmware{}, fmt.Errorf("no firmware for %s is described in %s; install the package %s (Fedora, RHEL)",
		m, strings.Join(slices.Compact(dirs), " or "), m.target().firmwarePackage)
}

func (f firmware) suits(m Machine) bool {
	_, codeErr := os.Stat(f.Mapping.Executable.Filename)
	_, variablesErr := os.Stat(f.Mapping.Variables.Filename)
	if codeErr != nil || variablesErr != nil || !slices.Contains(f.Interfaces, "uefi") ||
		slices.Contains(f.Features, "enrolled-keys") != m.SecureBoot {
		return false
	}
	for _, t := range f.Targets {
		if t.Architecture == m.target().architecture && strings.Contains(strings.Join(t.Machines, " "), m.target().machine) {
			return true
		}
	}
	return false
}

// escape makes a path one value in a list of QEMU options.
func escape(path string) string { return strings.ReplaceAll(path, ",", ",,") }

func diskSocket(i int) string { return fmt.Sprint("disk", i) }

// arguments returns QEMU's command line for a machine that starts paused and whose sockets are in dir. Unless the
// machine is for Windows, the last disk is the cloud-init seed.
func (q qemu) arguments(m Machine, dir string, disks int, services []service) []string {
	args := []string{"-S", "-nodefaults", "-no-user-config", "-no-shutdown", "-display", "none", "-boot", "strict=on"}
	add := func(option, format string, values ...any) {
		args = append(args, option, fmt.Sprintf(format, values...))
	}
	add("-m", "%dM", m.Memory>>20)
	if runtime.GOOS == "linux" {
		add("-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny")
	}
	if q.kvm {
		args = append(args, "-accel", "kvm", "-cpu", q.cpuOption(m), "-smp", "2")
	} else {
		args = append(args, "-accel", "tcg", "-cpu", q.cpuOption(m))
	}
	if m.Arm64 {
		args = append(args, "-machine", "virt,gic-version=max", "-device", "ramfb")
	} else { // with graphics=off, the BIOS copies its screen to the serial console
		args = append(args, "-machine", "q35,graphics=off", "-device", "VGA")
	}
	if m.UEFI {
		code := q.firmware.Mapping.Executable
		variables := q.firmware.Mapping.Variables
		add("-drive", "if=pflash,readonly=on,format=%s,file=%s", cmp.Or(code.Format, "raw"), escape(code.Filename))
		add("-drive", "if=pflash,snapshot=on,format=%s,file=%s", cmp.Or(variables.Format, "raw"), escape(variables.Filename))
		if slices.Contains(q.firmware.Features, "requires-smm") {
			args = append(args, "-machine", "smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on")
		}
	}
	for _, name := range []string{"serial", "monitor", "frames", "inject"} {
		add("-chardev", "socket,id=%s,path=%s", name, escape(filepath.Join(dir, name)))
	}
	args = append(args, "-serial", "chardev:serial", "-mon", "chardev=monitor,mode=control", "-device", "virtio-rng-pci")

	// With restrict=on, QEMU serves DHCP and lets no packet of the guest out.
	network := "user,id=net,restrict=on,ipv6=off"
	card := m.NetworkCard
	for _, s := range services {
		network += fmt.Sprintf(",hostfwd=tcp:%s-:%d", s.address, s.port)
	}
	if card == "virtio" {
		card = "virtio-net-pci"
	}
	args = append(args, "-netdev", network, "-device", card+",netdev=net,romfile=,mac="+m.MAC.String(),
		"-object", "filter-redirector,id=redirector,netdev=net,queue=tx,indev=inject",
		"-object", "filter-mirror,id=mirror,netdev=net,outdev=frames")

	for i := range disks {
		// Writes go to a temporary overlay. An I/O error pauses the machine, so that the guest is not blamed for it.
		add("-drive", "if=none,id=disk%d,format=raw,snapshot=on,rerror=stop,werror=stop,file.driver=nbd,"+
			"file.server.type=unix,file.server.path=%s", i, escape(filepath.Join(dir, diskSocket(i))))
		slot := fmt.Sprintf("addr=%x.%d,multifunction=on", 8+i/8, i%8) // a version can have more disks than a bus has slots
		// As on virtualization platforms, the cloud-init seed is a CD if the bus supports CDs, so that it cannot take
		// the device name of a disk.
		medium := "hd"
		if i == disks-1 && !m.Windows {
			medium = "cd"
		}
		device := "virtio-blk-pci," + slot
		switch m.DiskBus {
		case BusSCSI:
			add("-device", "virtio-scsi-pci,id=scsi%d,%s", i, slot)
			device = fmt.Sprintf("scsi-%s,bus=scsi%d.0", medium, i)
		case BusSATA:
			add("-device", "ich9-ahci,id=sata%d,%s", i, slot)
			device = fmt.Sprintf("ide-%s,bus=sata%d.0", medium, i)
		}
		if i == 0 {
			device += ",bootindex=0"
		}
		add("-device", "%s,drive=disk%d", device, i)
	}
	return args
}
