package bootcmd

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"strings"

	"loggia/cmd/loggia/workflow/boot"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/nbd"
)

func (b *bootTest) parseRequirements() error {
	for _, name := range b.require {
		switch strings.ToLower(name) {
		case "ssh":
			b.options.RequireSSH = true
		case "cloud-init":
			b.options.RequireCloudInit = true
		default:
			return clierr.Usagef("--require %q: must be ssh or cloud-init; for anything else, use --expect", name)
		}
	}
	if b.options.RequireSSH && b.options.NoNetwork {
		return clierr.Usagef("--require ssh: the test reaches SSH only at an address from DHCP; omit --no-network")
	}
	return nil
}

func (b *bootTest) parseDevices() error {
	m := &b.options.Machine
	m.DiskBus = boot.DiskBus(strings.ToLower(b.diskBus))
	m.NetworkCard = strings.ToLower(b.networkCard)
	if m.DiskBus != "" && !slices.Contains(boot.DiskBuses, string(m.DiskBus)) {
		return clierr.Usagef("--disk-bus %q: must be one of %s", b.diskBus, strings.Join(boot.DiskBuses, ", "))
	}
	if m.NetworkCard != "" && !slices.Contains(boot.NetworkCards, m.NetworkCard) {
		return clierr.Usagef("--network-card %q: must be one of %s", b.networkCard, strings.Join(boot.NetworkCards, ", "))
	}
	if err := checkCPUFlag(*m); err != nil {
		return err
	}
	if b.mac == "" {
		return nil
	}
	mac, err := net.ParseMAC(b.mac)
	isUnicast := err == nil && len(mac) == 6 && mac[0]&1 == 0 && slices.Max(mac) > 0
	if !isUnicast {
		return clierr.Usagef("--mac %q: must be a unicast MAC address, such as 52:54:00:12:34:56", b.mac)
	}
	m.MAC = mac
	return nil
}

// checkCPUFlag validates --cpu. It is called before any disk is opened, and again once the architecture is known.
func checkCPUFlag(m boot.Machine) error {
	if err := boot.CheckCPU(m.CPU, m.Arm64); err != nil && m.CPU != "" {
		return clierr.Usagef("--cpu %v", err)
	}
	return nil
}

// useDriverDevices sets the disk bus, network card and CPU model from the environment variables that an agent passes to
// its check command. Flags take precedence.
func (b *bootTest) useDriverDevices() {
	m := &b.options.Machine
	if m.DiskBus == "" {
		m.DiskBus = boot.DiskBus(b.driverDevice("LOGGIA_DISK_BUS", "--disk-bus", boot.DiskBuses))
	}
	if m.NetworkCard == "" {
		m.NetworkCard = b.driverDevice("LOGGIA_NETWORK_CARD", "--network-card", boot.NetworkCards)
	}
	if cpu := os.Getenv("LOGGIA_CPU"); m.CPU == "" && cpu != "" {
		if err := boot.CheckCPU(cpu, b.machine.Architecture == gallery.ArchArm64); err != nil {
			b.ui.Warnf("LOGGIA_CPU is %v; the test uses its default, so choose a model with --cpu", err)
			return
		}
		m.CPU = cpu
	}
}

// driverDevice returns the device that an environment variable names. If the boot test does not support that device, it
// warns and returns "" for the default, since that is no reason to fail the image.
func (b *bootTest) driverDevice(variable, flag string, known []string) string {
	device := strings.ToLower(os.Getenv(variable))
	if device != "" && !slices.Contains(known, device) {
		b.ui.Warnf("%s is %q, which the test does not have, so it uses its default; choose another with %s", variable, device, flag)
		return ""
	}
	return device
}

// exportReader reads a disk of the test as an io.ReaderAt.
type exportReader struct {
	ctx  context.Context
	disk nbd.Export
}

func (r exportReader) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off > r.disk.Size()-int64(len(p)) {
		return 0, io.EOF
	}
	if err := r.disk.Read(r.ctx, p, off); err != nil {
		return 0, err
	}
	return len(p), nil
}
