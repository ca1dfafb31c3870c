package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"loggia/diskformat"
)

func TestOVFOrdersDisksByAddress(t *testing.T) {
	item := func(id, kind, more string) string {
		return "<Item><InstanceID>" + id + "</InstanceID><ResourceType>" + kind + "</ResourceType>" + more + "</Item>"
	}
	drive := func(disk, controller, unit string) string {
		return item(disk, "17", "<HostResource>ovf:/disk/"+disk+"</HostResource><Parent>"+controller+
			"</Parent><AddressOnParent>"+unit+"</AddressOnParent>")
	}
	e, err := parseOVF([]byte(`<Envelope><DiskSection><Disk diskId="loose"/><Disk diskId="ide"/><Disk diskId="1:0"/>
		<Disk diskId="0:10"/><Disk diskId="0:2"/></DiskSection><VirtualSystem><VirtualHardwareSection>` +
		item("ide0", "5", "<Address>0</Address>") + item("scsi1", "6", "<Address>1</Address>") +
		item("scsi0", "6", "<Address>0</Address>") + drive("1:0", "scsi1", "0") + drive("ide", "ide0", "0") +
		drive("0:10", "scsi0", "10") + drive("0:2", "scsi0", "2") + `</VirtualHardwareSection></VirtualSystem></Envelope>`))
	var order []string
	for _, d := range e.Disks {
		order = append(order, d.ID)
	}
	if got := strings.Join(order, " "); err != nil || got != "0:2 0:10 1:0 ide loose" {
		t.Errorf("order %q, %v", got, err)
	}
}

func TestOVACapacity(t *testing.T) {
	const stored = 1 << 20
	content := make([]byte, stored)
	copy(content[stored-4:], "last")
	for _, test := range []struct {
		capacity, units, member string
		size                    int64
		warnings                int
		err                     error
	}{
		{capacity: "10", units: "byte * 2^30", size: 10 << 30},
		{capacity: "10", units: "byte * 2^30", member: "disk.img", size: 10 << 30},
		{capacity: "2097153", size: 2<<20 + 512},
		{capacity: "2", units: "byte*10^9", size: 2e9},
		{capacity: "512", size: stored},
		{capacity: "${size}", size: stored, warnings: 1},
		{capacity: "10", units: "blocks", size: stored, warnings: 1},
		{capacity: "18446744073709551615", units: "byte * 2^99", err: diskformat.ErrTooLarge},
	} {
		var ova bytes.Buffer
		w := tar.NewWriter(&ova)
		add := func(name string, data []byte) {
			_ = w.WriteHeader(&tar.Header{Name: name, Size: int64(len(data))}) // Close reports errors
			_, _ = w.Write(data)
		}
		add("m.ovf", fmt.Appendf(nil, `<Envelope><References><File id="f" href="disk.img"/></References><DiskSection>
			<Disk diskId="d" fileRef="f" capacity=%q capacityAllocationUnits=%q/></DiskSection></Envelope>`, test.capacity, test.units))
		add("disk.img", content)
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		img, err := LoadSource(t.Context(), inMemory{bytes.NewReader(ova.Bytes())}, Options{Member: test.member})
		if !errors.Is(err, test.err) {
			t.Fatalf("%+v: %v", test, err)
		} else if err != nil {
			continue
		}
		disk, buffer := img.Disks[0], []byte("????????")
		want := "last\x00\x00\x00\x00"[:min(8, test.size-stored+4)]
		n, _ := disk.ReadAt(buffer, stored-4)
		start, end, err := disk.NextData(stored)
		_, atEnd := disk.ReadAt(make([]byte, 2), test.size-1)
		if disk.Size() != test.size || string(buffer[:n]) != want || len(img.Warnings) != test.warnings ||
			start != test.size || end != test.size || err != nil || atEnd != io.EOF {
			t.Errorf("%+v: size %d, read %q, next data %d to %d, %v, %v, warnings %q",
				test, disk.Size(), buffer[:n], start, end, err, atEnd, img.Warnings)
		}
		img.Close()
	}
}

type inMemory struct{ *bytes.Reader }

func (inMemory) Close() error { return nil }
