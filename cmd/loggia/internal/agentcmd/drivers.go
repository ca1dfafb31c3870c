package agentcmd

import (
	"loggia/cmd/loggia/workflow/agent/driver/directory"
	"loggia/cmd/loggia/workflow/agent/driver/exec"
	"loggia/cmd/loggia/workflow/agent/driver/glance"
	"loggia/cmd/loggia/workflow/agent/driver/incus"
	"loggia/cmd/loggia/workflow/agent/driver/libvirt"
	"loggia/cmd/loggia/workflow/agent/driver/proxmox"
)

// driverSections has the section of each driver. An image sets exactly one.
type driverSections struct {
	Directory *directory.Config `yaml:"directory"`
	Exec      *exec.Config      `yaml:"exec"`
	Glance    *glance.Config    `yaml:"glance"`
	Incus     *incus.Config     `yaml:"incus"`
	Libvirt   *libvirt.Config   `yaml:"libvirt"`
	Proxmox   *proxmox.Config   `yaml:"proxmox"`
}

func (s driverSections) all() []driverSection {
	return []driverSection{
		section("directory", s.Directory, directory.New),
		section("exec", s.Exec, exec.New),
		section("glance", s.Glance, glance.New),
		section("incus", s.Incus, incus.New),
		section("libvirt", s.Libvirt, libvirt.New),
		section("proxmox", s.Proxmox, proxmox.New),
	}
}
