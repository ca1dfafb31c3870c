package libvirt

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"strconv"
	"strings"

	"loggia/agent/driver"
)

// capabilities is the part of a host's capabilities that names the user of its VMs.
type capabilities struct {
	Models []struct {
		Name  string   `xml:"model"`
		Users []string `xml:"baselabel"` // for the model dac, +UID:+GID
	} `xml:"host>secmodel"`
}

// qemuUser returns the id of the user as whom VMs run, if the capabilities name one.
func qemuUser(text []byte) (uid int, found bool) {
	var c capabilities
	if xml.Unmarshal(text, &c) != nil {
		return 0, false
	}
	for _, model := range c.Models {
		if model.Name == "dac" && len(model.Users) > 0 {
			user, _, _ := strings.Cut(model.Users[0], ":")
			uid, err := strconv.Atoi(user)
			return uid, err == nil
		}
	}
	return 0, false
}

// giveToQEMU makes the user of VMs the owner of private files. libvirt does the same when a VM starts, but only with
// dynamic_ownership. An agent that is not root has to rely on that.
func (d *libvirt) giveToQEMU(ctx context.Context, disks []driver.Disk) error {
	if os.Geteuid() != 0 {
		return nil
	}
	text, err := d.virsh(ctx, "capabilities")
	uid, found := qemuUser(text)
	if err != nil || !found {
		return err
	}
	for _, disk := range disks {
		info, err := os.Stat(disk.Path)
		if err != nil {
			return err
		}
		if info.Mode()&0o044 != 0 { // the operator has chosen who reads it
			continue
		}
		if err := os.Chown(disk.Path, uid, -1); err != nil {
			return fmt.Errorf("give an encrypted version to QEMU's user: %w; export the pool with no_root_squash, "+
				"or set a mode that lets QEMU read it in the agent's configuration", err)
		}
	}
	return nil
}
