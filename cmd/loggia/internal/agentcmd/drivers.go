package agentcmd

import (
	"loggia/cmd/loggia/workflow/agent/driver/directory"
	"loggia/cmd/loggia/workflow/agent/driver/exec"
	"loggia/cmd/loggia/workflow/agent/driver/incus"
	"loggia/cmd/loggia/workflow/agent/driver/libvirt"
)

// driverSections has the section of each driver. An image sets exactly one.
type driverSections struct {
	Directory *directory.Config `yaml:"directory"`
	Exec      *exec.Config      `yaml:"exec"`
	Incus     *incus.Config     `yaml:"incus"`
	Libvirt   *libvirt.Config   `yaml:"libvirt"`
}

func (s driverSections) all() []driverSection {
	return []driverSection{
		section("directory", s.Directory, directory.New),
		section("exec", s.Exec, exec.New),
		section("incus", s.Incus, incus.New),
		section("libvirt", s.Libvirt, libvirt.New),
	}
}
