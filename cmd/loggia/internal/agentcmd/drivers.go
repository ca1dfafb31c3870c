package agentcmd

import (
	"loggia/agent/driver/directory"
	"loggia/agent/driver/exec"
	"loggia/agent/driver/glance"
	"loggia/agent/driver/incus"
	"loggia/agent/driver/libvirt"
	"loggia/agent/driver/proxmox"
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
