package image

import (
	"regexp"
	"strings"
)

// Machine holds what an image reveals, in the words of an image definition. A field is empty if it is unknown.
type Machine struct{ OSType, Generation, Architecture string }

const (
	generationBIOS = "V1"
	generationUEFI = "V2"
)

// Machine returns what the image reveals about the machine that can boot it. An OVA's descriptor takes precedence over
// the partitions of the OS disk.
func (img *Image) Machine() Machine {
	m := ParseDescriptor(img.Descriptor)
	if m.Generation == "" && BIOSOnly(img.Disks[0]) {
		m.Generation = generationBIOS
	}
	return m
}

type ovfSetting struct {
	Key   string `xml:"key,attr"`
	Value string `xml:"value,attr"`
}

// ovfSystem is the part of a descriptor that names the guest and its firmware. The firmware is a vendor's extension.
type ovfSystem struct {
	OS struct {
		ID          string `xml:"id,attr"`
		VMware      string `xml:"osType,attr"`
		VirtualBox  string `xml:"OSType"`
		Description string
	} `xml:"VirtualSystem>OperatingSystemSection"`
	Type        string       `xml:"VirtualSystem>VirtualHardwareSection>System>VirtualSystemType"`
	Config      []ovfSetting `xml:"VirtualSystem>VirtualHardwareSection>Config"`
	ExtraConfig []ovfSetting `xml:"VirtualSystem>VirtualHardwareSection>ExtraConfig"`
	Firmware    struct {
		Type string `xml:"type,attr"`
	} `xml:"VirtualSystem>Machine>Hardware>Firmware"`
}

var (
	linuxGuest   = regexp.MustCompile(`linux|ubuntu|debian|rhel|red ?hat|centos|fedora|suse|sles|photon|coreos`)
	windowsGuest = regexp.MustCompile(`\bwin|^(58|67|69|7[0-7]|103|105|11[1-7]) *$`) // a name, or only a CIM id
	armGuest     = regexp.MustCompile(`\barm-|arm64`)
)

// ParseDescriptor returns the machine that an OVF descriptor declares. An invalid one declares nothing.
func ParseDescriptor(text []byte) (m Machine) {
	var s ovfSystem
	if decodeOVF(text, &s) != nil {
		return m
	}

	guest := strings.ToLower(strings.Join([]string{s.OS.ID, s.OS.VMware, s.OS.VirtualBox, s.OS.Description}, " "))
	if linuxGuest.MatchString(guest) {
		m.OSType = "Linux"
	} else if windowsGuest.MatchString(guest) {
		m.OSType = "Windows"
	}

	firmware := s.Firmware.Type
	for _, setting := range append(s.ExtraConfig, s.Config...) {
		if setting.Key == "firmware" {
			firmware = setting.Value
		}
	}
	switch firmware = strings.ToLower(firmware); {
	case armGuest.MatchString(guest):
		m.Generation = generationUEFI
		m.Architecture = "Arm64"
	case strings.Contains(firmware, "efi"):
		m.Generation = generationUEFI
	case firmware == "bios", strings.Contains(s.Type, "vmx-"), strings.Contains(s.Type, "virtualbox"): // BIOS is their default
		m.Generation = generationBIOS
	}
	return m
}
