package boot

import (
	"cmp"
	"crypto/rand"
	"net"
)

// DiskBus is how disks are attached.
type DiskBus string

const (
	BusVirtio DiskBus = "virtio"
	BusSCSI   DiskBus = "scsi" // VirtIO SCSI
	BusSATA   DiskBus = "sata"
)

// DiskBuses and NetworkCards list the hardware that a Machine can have.
var (
	DiskBuses    = []string{string(BusVirtio), string(BusSCSI), string(BusSATA)}
	NetworkCards = []string{"virtio", "e1000", "e1000e", "rtl8139", "vmxnet3"}
)

const qemuDefaultMAC = "52:54:00:12:34:56"

// Machine is the hardware that a guest expects.
type Machine struct {
	Arm64, UEFI, SecureBoot bool
	Windows                 bool
	Memory                  int64
	CPU                     string           // see CheckCPU; default: all that the host or the emulator has
	DiskBus                 DiskBus          // default: by the OS
	NetworkCard             string           // default: by the OS
	MAC                     net.HardwareAddr // default: random
}

func (m Machine) String() string {
	architecture := "x64"
	firmware := "BIOS"
	if m.Arm64 {
		architecture = "Arm64"
	}
	if m.SecureBoot {
		firmware = "UEFI with Secure Boot"
	} else if m.UEFI {
		firmware = "UEFI"
	}
	text := architecture + ", " + firmware
	if m.CPU != "" {
		text += ", CPU " + m.CPU
	}
	if m.DiskBus != "" {
		text += ", " + string(m.DiskBus) + " disks"
	}
	if m.NetworkCard != "" {
		text += ", " + m.NetworkCard + " network card"
	}
	return text
}

func (m Machine) withDefaults() Machine {
	bus := BusVirtio
	card := "virtio"
	if m.Windows { // it comes without virtio drivers
		bus = BusSATA
		card = "e1000e"
	}
	m.DiskBus = cmp.Or(m.DiskBus, bus)
	m.NetworkCard = cmp.Or(m.NetworkCard, card)
	if m.MAC == nil {
		m.MAC = randomMAC()
	}
	return m
}

// randomMAC returns an address in QEMU's range. It is never QEMU's default, to which the build of an image may have
// bound its network settings.
func randomMAC() net.HardwareAddr {
	mac := net.HardwareAddr{0x52, 0x54, 0, 0, 0, 0}
	for {
		_, _ = rand.Read(mac[3:]) // never fails
		if mac.String() != qemuDefaultMAC {
			return mac
		}
	}
}
