//go:build unix

package agentcmd

import (
	"strings"
	"testing"

	"loggia/agent/driver"
)

func TestCheckLearnsTheDriversCPU(t *testing.T) {
	const check = `    check: [sh, -c, 'echo "cpu=$LOGGIA_CPU"; false']` + "\n"
	for section, want := range map[string]string{
		`glance: {}`:               "",
		`incus: {}`:                "host",
		`proxmox: {storage: tank}`: "x86-64-v2-AES",
		`proxmox: {storage: tank, options: {cpu: ""}}`:                              "kvm64",
		`proxmox: {storage: tank, options: {cpu: "flags=+pcid,cputype=x86-64-v3"}}`: "x86-64-v3",
	} {
		o, _, err := loadText(t, []byte(oneImage+"    "+section+"\n"+check))
		if err != nil {
			t.Fatal(err)
		}
		if err := o.Images[0].Check(t.Context(), driver.Release{}); err == nil || !strings.HasSuffix(err.Error(), "cpu="+want) {
			t.Errorf("%s: %v; want %q", section, err, want)
		}
	}
}

func TestCheckLearnsTheDriversDevices(t *testing.T) {
	const check = `    check: [sh, -c, 'echo "devices $LOGGIA_DISK_BUS,$LOGGIA_NETWORK_CARD"; false']` + "\n"
	for section, want := range map[string]string{
		`directory: {path: images}`: ",",
		`incus: {}`:                 "scsi,virtio",
		`proxmox: {storage: tank}`:  "scsi,virtio",
		`proxmox: {storage: tank, bus: sata, options: {net0: "bridge=b,model=e1000-82545em"}}`:      "sata,e1000",
		`proxmox: {storage: tank, options: {net0: "", net1: "bridge=b,vmxnet3=02:00:00:00:00:01"}}`: "scsi,vmxnet3",
		`proxmox: {storage: tank, options: {net0: ""}}`:                                             "scsi,",
		`glance: {}`: "virtio,virtio",
		`glance: {properties: {hw_disk_bus: scsi, hw_scsi_model: virtio-scsi, hw_vif_model: e1000}}`: "scsi,e1000",
		`glance: {properties: {hw_disk_bus: scsi}}`:                                                  "lsilogic,virtio",
	} {
		o, _, err := loadText(t, []byte(oneImage+"    "+section+"\n"+check))
		if err != nil {
			t.Fatal(err)
		}
		err = o.Images[0].Check(t.Context(), driver.Release{})
		if err == nil || !strings.HasSuffix(err.Error(), "devices "+want) {
			t.Errorf("%s: %v; want %q", section, err, want)
		}
	}
}
