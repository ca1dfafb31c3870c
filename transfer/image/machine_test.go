package image

import (
	"testing"

	"loggia/gallery"
)

func hardware(text string) string {
	return "<VirtualHardwareSection>" + text + "</VirtualHardwareSection>"
}

func envelope(system string) []byte {
	return []byte(`<?xml version="1.0" encoding="ISO-8859-1"?><Envelope><VirtualSystem>` + system + "</VirtualSystem></Envelope>")
}

const vmx = "<System><vssd:VirtualSystemType>vmx-19</vssd:VirtualSystemType></System>"

var machines = []struct {
	system string
	want   Machine
}{
	{`<OperatingSystemSection ovf:id="1" vmw:osType="winNetStandardGuest"/>`, Machine{OSType: "Windows"}},
	{`<OperatingSystemSection ovf:id="103"/>`, Machine{OSType: "Windows"}},
	{`<OperatingSystemSection><vbox:OSType>Windows11_64</vbox:OSType></OperatingSystemSection>`, Machine{OSType: "Windows"}},
	{`<OperatingSystemSection><Description>Wind River Linux</Description></OperatingSystemSection>`, Machine{OSType: "Linux"}},
	{`<OperatingSystemSection vmw:osType="darwin20_64Guest"/>`, Machine{}},
	{`<OperatingSystemSection vmw:osType="arm-ubuntu-64"/>` + hardware(vmx), Machine{OSType: "Linux", Generation: "V2", Architecture: "Arm64"}},
	{hardware(vmx), Machine{Generation: "V1"}},
	{hardware(vmx + `<vmw:Config vmw:key="firmware" vmw:value="efi"/>`), Machine{Generation: "V2"}},
	{hardware(`<vmw:ExtraConfig vmw:key="firmware" vmw:value="bios"/>`), Machine{Generation: "V1"}},
	{`<vbox:Machine><Hardware><Firmware type="EFI64"/></Hardware></vbox:Machine>`, Machine{Generation: "V2"}},
	{hardware(vmx) + "<", Machine{}},
}

func TestParseDescriptor(t *testing.T) {
	for _, tc := range machines {
		if got := ParseDescriptor(envelope(tc.system)); got != tc.want {
			t.Errorf("%s: %+v", tc.system, got)
		}
	}
}

func FuzzParseDescriptor(f *testing.F) {
	for _, tc := range machines {
		f.Add(envelope(tc.system))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := gallery.Machine(ParseDescriptor(text)).Validate(); err != nil {
			t.Error(err)
		}
	})
}
