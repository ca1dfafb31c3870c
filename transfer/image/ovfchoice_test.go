package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"loggia/diskformat"
)

// appliance describes an OVA with the files a.img, b.img, cd.iso and notes.txt. Its descriptor lists the first three.
type appliance struct{ diskB, items, system, envelope string }

func (a appliance) descriptor() string {
	return `<Envelope><References><File id="a" href="a.img"/><File id="b" href="b.img"/><File id="cd" href="cd.iso"/></References>
<DiskSection><Disk diskId="a" fileRef="a"/>` + a.diskB + `</DiskSection>` + a.envelope + `<VirtualSystem><VirtualHardwareSection>
<Item><InstanceID>3</InstanceID><ResourceType>6</ResourceType></Item>` + a.items + `</VirtualHardwareSection>` + a.system +
		`</VirtualSystem></Envelope>`
}

func (a appliance) load(t *testing.T) (*Image, error) {
	var ova bytes.Buffer
	w := tar.NewWriter(&ova)
	disk := strings.Repeat("\x00\x81", 4096)
	for name, text := range map[string]string{"m.ovf": a.descriptor(), "a.img": disk, "b.img": disk, "cd.iso": disk, "notes.txt": "x"} {
		_ = w.WriteHeader(&tar.Header{Name: name, Size: int64(len(text))}) // Close reports errors
		_, _ = w.Write([]byte(text))
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return LoadSource(t.Context(), inMemory{bytes.NewReader(ova.Bytes())}, Options{})
}

func driveItem(unit int, disk, sizes, more string) string {
	return fmt.Sprintf(`<Item configuration=%q><InstanceID>1%d</InstanceID><Parent>3</Parent><AddressOnParent>%[2]d</AddressOnParent>
<HostResource>ovf:/disk/%s</HostResource>%s</Item>`, sizes, unit, disk, more)
}

const (
	plainDiskB     = `<Disk diskId="b" fileRef="b"/>`
	firstOfSizes   = `<DeploymentOptionSection><Configuration id="s"/><Configuration id="l"/></DeploymentOptionSection>`
	largeByDefault = `<DeploymentOptionSection><Configuration id="s"/><Configuration id="l" default="1"/></DeploymentOptionSection>`
)

var (
	bothDrives   = driveItem(0, "a", "", "") + driveItem(1, "b", "", "")
	drivePerSize = driveItem(0, "a", "s", "") + driveItem(0, "b", "xl l", "")
)

var appliances = map[string]struct {
	appliance
	disks string
}{
	"no marks":       {appliance{plainDiskB, bothDrives, "", ""}, "a.img b.img"},
	"boot attribute": {appliance{`<Disk diskId="b" fileRef="b" boot="true"/>`, bothDrives, "", ""}, "b.img a.img"},
	"boot order section": {appliance{plainDiskB, bothDrives,
		`<BootOrderSection instanceId="99" type="cdrom"/><BootOrderSection instanceId="11" type="disk"/>`, ""}, "b.img a.img"},
	"boot order of items": {appliance{plainDiskB,
		driveItem(0, "a", "", "<BootOrder>0</BootOrder>") + driveItem(1, "b", "", "<BootOrder>1</BootOrder>"), "", ""}, "b.img a.img"},
	"disk order of the BIOS": {appliance{plainDiskB, bothDrives + `<ExtraConfig key="bios.hddOrder" value="scsi0:1"/>`, "", ""}, "b.img a.img"},
	"first size":             {appliance{plainDiskB, drivePerSize, "", firstOfSizes}, "a.img"},
	"default size":           {appliance{plainDiskB, drivePerSize, "", largeByDefault}, "b.img"},
	"sizes share disks":      {appliance{plainDiskB, bothDrives, "", largeByDefault}, "a.img b.img"},
	"a size overrides":       {appliance{plainDiskB, driveItem(0, "a", "", "") + driveItem(0, "b", "l", ""), "", largeByDefault}, "b.img"},
	"another size's mark":    {appliance{`<Disk diskId="b" fileRef="b" boot="true"/>`, drivePerSize, "", firstOfSizes}, "a.img"},
}

func TestOVAGivesTheDisksOfOneMachine(t *testing.T) {
	for name, tc := range appliances {
		img, err := tc.load(t)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var disks []string
		for _, d := range img.Disks {
			disks = append(disks, d.Member)
		}
		if got := strings.Join(disks, " "); got != tc.disks {
			t.Errorf("%s: got the disks %s, want %s", name, got, tc.disks)
		}
		for _, file := range []string{"a.img", "b.img", "cd.iso", "notes.txt"} {
			if strings.Count(strings.Join(img.Warnings, "\n"), file)+strings.Count(tc.disks, file) != 1 {
				t.Errorf("%s: %s must be a disk or be named once: %q", name, file, img.Warnings)
			}
		}
		img.Close()
	}
}

func TestOVAWithABlankBootDiskIsRefused(t *testing.T) {
	_, err := appliance{diskB: `<Disk diskId="b" boot="true"/>`, items: bothDrives}.load(t)
	if !errors.Is(err, diskformat.ErrUnsupported) {
		t.Errorf("got %v", err)
	}
}

func FuzzParseOVF(f *testing.F) {
	for _, tc := range appliances {
		f.Add([]byte(tc.descriptor()))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		e, err := parseOVF(text)
		if err == nil && (len(e.Disks) > maxDisks || e.bootDisk != "" && e.Disks[0].ID != e.bootDisk) {
			t.Errorf("the disks are %+v, and %q boots", e.Disks, e.bootDisk)
		}
		Omissions(text)
	})
}
