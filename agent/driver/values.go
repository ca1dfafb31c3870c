package driver

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"loggia/diskformat"
)

// ParseFormat returns the Staging for a format as loggia pull names it. The default is raw.
func ParseFormat(name string) (Staging, error) {
	switch format := diskformat.Format(strings.ToLower(name)); format {
	case "":
		return Staging{Format: diskformat.Raw}, nil
	case diskformat.Raw, diskformat.QCOW2, diskformat.VHD, diskformat.VHDX, diskformat.VMDK:
		return Staging{Format: format}, nil
	case diskformat.Format(diskformat.OutputVHDDynamic):
		return Staging{Format: diskformat.VHD, Dynamic: true}, nil
	}
	return Staging{}, fmt.Errorf("format %.40q: must be raw, qcow2, vhd, vhd-dynamic, vhdx or vmdk", name)
}

// Output returns the name of the format as ParseFormat reads it.
func (s Staging) Output() diskformat.Output {
	if s.Dynamic {
		return diskformat.OutputVHDDynamic
	}
	return diskformat.Output(s.Format)
}

// Number returns a Release.Version or Object.Version without its suffix.
func Number(version string) string {
	number, _, _ := strings.Cut(version, "-")
	return number
}

// Variables returns the environment variables, as NAME=VALUE, that describe a release to a command that the operator
// has configured.
func (r Release) Variables() []string {
	variables := []string{
		"LOGGIA_IMAGE=" + r.Gallery + "/" + r.Image,
		"LOGGIA_VERSION=" + Number(r.Version),
		"LOGGIA_OS_TYPE=" + r.OSType,
		"LOGGIA_ARCHITECTURE=" + r.Architecture,
		"LOGGIA_UEFI=" + strconv.FormatBool(r.UEFI),
		"LOGGIA_SECURE_BOOT=" + strconv.FormatBool(r.SecureBoot),
		"LOGGIA_TPM=" + strconv.FormatBool(r.TPM),
	}
	var luns []string
	for _, d := range r.Disks {
		name := "LOGGIA_FILE"
		if d.LUN >= 0 {
			luns = append(luns, strconv.Itoa(d.LUN))
			name += "_" + strconv.Itoa(d.LUN)
		}
		variables = append(variables, name+"="+d.Path)
	}
	return append(variables, "LOGGIA_LUNS="+strings.Join(luns, " "))
}

// DeviceVariables returns the environment variables, as NAME=VALUE, that tell a check command which virtual devices the
// driver's VMs have. It leaves out unknown devices.
func DeviceVariables(ctx context.Context, d Driver, r Release) (variables []string) {
	attacher, ok := d.(Attacher)
	if !ok {
		return nil
	}
	devices := attacher.Devices(ctx, r)
	if devices.CPU != "" {
		variables = append(variables, "LOGGIA_CPU="+devices.CPU)
	}
	if devices.DiskBus != "" {
		variables = append(variables, "LOGGIA_DISK_BUS="+devices.DiskBus)
	}
	if devices.NetworkCard != "" {
		variables = append(variables, "LOGGIA_NETWORK_CARD="+devices.NetworkCard)
	}
	return variables
}

// With returns a Runner whose commands get further variables.
func (r Runner) With(variables ...string) Runner {
	r.Env = append(r.Env[:len(r.Env):len(r.Env)], variables...)
	return r
}
