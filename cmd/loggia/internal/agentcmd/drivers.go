package agentcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"loggia/agent"
	"loggia/agent/driver"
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

// definition is the part of an entry that its driver needs. The journal keeps it after the entry is removed.
type definition struct {
	Drivers driverSections `json:"drivers"`
	BaseDir string         `json:"baseDir"`
	Env     []string       `json:"env,omitempty"`
}

func (d definition) String() string {
	text, _ := json.Marshal(d) // it holds only text and numbers
	return string(text)
}

// retiredDrivers implements agent.DriverOpener.
type retiredDrivers struct {
	state   string
	timeout time.Duration
}

func (r retiredDrivers) OpenDriver(image agent.Image) (driver.Driver, error) {
	var d definition
	if err := json.Unmarshal([]byte(image.Definition), &d); err != nil {
		return nil, fmt.Errorf("its settings in the journal are corrupt: %w", err)
	}
	for _, s := range d.Drivers.all() {
		if s.name == image.DriverName && s.open != nil {
			return s.open(driver.Env{
				Name:    image.Name,
				Channel: image.Channel,
				WorkDir: image.WorkDir(r.state),
				BaseDir: d.BaseDir,
				Runner:  driver.Runner{Timeout: r.timeout, Dir: d.BaseDir, Env: d.Env},
			})
		}
	}
	return nil, errors.New("the journal lacks its settings")
}
