package proxmox

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"loggia/agent/driver"
)

// Config is the proxmox section of a followed image.
type Config struct {
	Storage string `yaml:"storage"`
	// Templates get a random free VMID from this range, so that a VMID is unlikely to name two versions over time.
	MinVMID int `yaml:"min_vmid"`
	MaxVMID int `yaml:"max_vmid"`
	// Options are passed to qm create. An empty value removes a default.
	Options map[string]string `yaml:"options"`
	Bus     string            `yaml:"bus"` // scsi (default), or sata for guests without VirtIO drivers
	// DiskOptions are added to the drives of the version's disks.
	DiskOptions map[string]string `yaml:"disk_options"`
}

const (
	defaultMinVMID = 900_000
	defaultMaxVMID = 999_999

	// allowedOptions lists the options of qm create that the configuration may set. It leaves out those that the driver
	// sets itself, and those that would start, restore or overwrite a VM.
	allowedOptions = `agent|balloon|cicustom|citype|ciupgrade|ciuser|cores|cpu|hotplug|ipconfig[0-9]|localtime|memory|` +
		`nameserver|net[0-9]|numa|pool|rng0|searchdomain|serial0|sockets|sshkeys|tablet|vga`
	allowedDiskOptions = `aio|backup|cache|discard|format|iothread|replicate|ssd`
)

var (
	storagePattern = regexp.MustCompile(`^[A-Za-z][\w.-]*[A-Za-z0-9]$`)
	optionPattern  = regexp.MustCompile(`^(` + allowedOptions + `)$`)
	diskOption     = regexp.MustCompile(`^(` + allowedDiskOptions + `)=\w+$`)
	notInLabel     = regexp.MustCompile(`[^a-z0-9]+`)

	// lastSlot is the highest slot number of each bus. The cloud-init drive uses that slot, so that a clone can add
	// disks directly after those of the version.
	lastSlot = map[string]int{"scsi": 30, "sata": 5}
)

// New returns a driver for the Proxmox node that the agent runs on.
func New(c Config, env driver.Env) (driver.Driver, error) {
	if !storagePattern.MatchString(c.Storage) {
		return nil, fmt.Errorf("storage %q: must be the ID of a Proxmox storage for disk images, such as local-lvm", c.Storage)
	}
	c.MinVMID = cmp.Or(c.MinVMID, defaultMinVMID)
	c.MaxVMID = cmp.Or(c.MaxVMID, defaultMaxVMID)
	if c.MinVMID < 100 || c.MaxVMID < c.MinVMID || c.MaxVMID > 999_999_999 {
		return nil, fmt.Errorf("min_vmid %d and max_vmid %d: must be a range within 100 to 999999999", c.MinVMID, c.MaxVMID)
	}

	for key, value := range c.Options {
		if !optionPattern.MatchString(key) {
			return nil, fmt.Errorf("option %q: must be one of %s", key, strings.ReplaceAll(allowedOptions, "|", ", "))
		}
		if strings.ContainsFunc(value, unicode.IsControl) {
			return nil, fmt.Errorf("option %s: %q must not contain control characters", key, value)
		}
	}

	c.Bus = cmp.Or(c.Bus, "scsi")
	if lastSlot[c.Bus] == 0 {
		return nil, fmt.Errorf("bus %q: must be scsi or sata", c.Bus)
	}
	for key, value := range c.DiskOptions {
		if !diskOption.MatchString(key + "=" + value) {
			return nil, fmt.Errorf("disk option %q with the value %q: must be one of %s, with a single word as its value",
				key, value, strings.ReplaceAll(allowedDiskOptions, "|", ", "))
		}
	}

	if label(env.Name) == "" {
		return nil, fmt.Errorf("name %q: must contain a letter or digit", env.Name)
	}
	return &templates{Config: c, runner: env.Runner, name: label(env.Name + "-" + env.Channel), poll: 2 * time.Second}, nil
}

// label turns text into a DNS label, as Proxmox requires of names. The result is also a valid tag.
func label(text string) string {
	return strings.Trim(notInLabel.ReplaceAllString(strings.ToLower(text), "-"), "-")
}

// checkDisks refuses disks that a qm command cannot express.
func (t *templates) checkDisks(disks []driver.Disk) error {
	if limit := lastSlot[t.Bus]; len(disks) > limit {
		return fmt.Errorf("the version has %d disks; a Proxmox template holds at most %d on the bus %s", len(disks), limit, t.Bus)
	}
	for _, disk := range disks {
		// A comma would begin another drive option.
		if !filepath.IsAbs(disk.Path) || strings.ContainsAny(disk.Path, ",\n") {
			return fmt.Errorf("qm cannot import %q: choose an absolute state directory without commas", disk.Path)
		}
	}
	return nil
}

// options returns the configured options and the defaults for a major release of Proxmox VE.
func (t *templates) options(r driver.Release, major int) map[string]string {
	options := map[string]string{"memory": "2048", "net0": "virtio,bridge=vmbr0", "serial0": "socket"}
	if major >= 8 {
		options["ciupgrade"] = "0" // an upgrade at the first boot would undo a pin or a rollback
		if r.Architecture != "Arm64" {
			options["cpu"] = "x86-64-v2-AES" // the RHEL 9 family does not boot on Proxmox's default, kvm64
		}
	}
	maps.Copy(options, t.Options)
	// Proxmox tells cloud-init only about NICs that have an ipconfig. The first gets DHCP.
	for _, n := range strings.Split("0123456789", "") {
		if options["net"+n] != "" {
			if _, set := options["ipconfig"+n]; !set {
				options["ipconfig"+n] = "ip=dhcp"
			}
			break
		}
	}
	maps.DeleteFunc(options, func(_, value string) bool { return value == "" })
	return options
}

// Devices returns the templates' CPU model and bus, and the model of their first NIC.
func (t *templates) Devices(ctx context.Context, r driver.Release) driver.Devices {
	options := t.options(r, t.major(ctx))
	devices := driver.Devices{CPU: cpuModel(options["cpu"]), DiskBus: t.Bus}
	if devices.CPU == "" && r.Architecture != "Arm64" {
		devices.CPU = "kvm64" // the default of qm
	}
	for n := range 10 {
		if nic := options[fmt.Sprint("net", n)]; nic != "" {
			devices.NetworkCard = nicModel(nic)
			break
		}
	}
	return devices
}

// cpuModel finds the model in the options of a CPU, where it is MODEL or cputype=MODEL.
func cpuModel(cpu string) string {
	for option := range strings.SplitSeq(cpu, ",") {
		if model := strings.TrimPrefix(option, "cputype="); !strings.Contains(model, "=") {
			return model
		}
	}
	return ""
}

// nicModel finds the model in a NIC's options, where it is MODEL, model=MODEL or MODEL=MAC. It returns the variants of
// the e1000, which one driver serves, as e1000.
func nicModel(nic string) string {
	for option := range strings.SplitSeq(nic, ",") {
		model, value, _ := strings.Cut(strings.TrimPrefix(option, "model="), "=")
		isMAC := strings.Count(value, ":") == 5 && model != "macaddr"
		if value == "" || isMAC {
			model, _, _ = strings.Cut(model, "-")
			return model
		}
	}
	return ""
}

// machineArgs returns the options of qm create that describe the machine.
func (t *templates) machineArgs(r driver.Release, major int) []string {
	osType := "l26"
	if r.OSType == "Windows" {
		osType = "win10"
		if r.TPM { // the type for Windows 11, which requires a TPM
			osType = "win11"
		}
	}
	args := []string{"--ostype=" + osType, "--scsihw=virtio-scsi-single",
		fmt.Sprintf("--description=%s/%s/%s, managed by loggia agent", r.Gallery, r.Image, r.Version)}
	switch {
	case r.Architecture == "Arm64":
		args = append(args, "--arch=aarch64", "--bios=ovmf")
	case r.UEFI:
		args = append(args, "--machine=q35", "--bios=ovmf")
	}
	return append(args, pairs("--", t.options(r, major))...)
}

// pairs returns PREFIXKEY=VALUE for each option, in the order of the keys.
func pairs(prefix string, options map[string]string) (list []string) {
	for _, key := range slices.Sorted(maps.Keys(options)) {
		list = append(list, prefix+key+"="+options[key])
	}
	return list
}

// diskArgs returns the options of qm set that import and allocate the disks.
func (t *templates) diskArgs(r driver.Release) []string {
	args, options := []string{"--boot=order=" + t.Bus + "0"}, strings.Join(pairs(",", t.DiskOptions), "")
	for i, disk := range r.Disks {
		args = append(args, fmt.Sprintf("--%s%d=%s:0,import-from=%s%s", t.Bus, i, t.Storage, disk.Path, options))
	}
	args = append(args, fmt.Sprintf("--%s%d=%s:cloudinit", t.Bus, lastSlot[t.Bus], t.Storage))
	if r.UEFI || r.Architecture == "Arm64" {
		keys := "0"
		if r.SecureBoot {
			keys = "1"
		}
		args = append(args, "--efidisk0="+t.Storage+":1,efitype=4m,pre-enrolled-keys="+keys)
	}
	if r.TPM {
		args = append(args, "--tpmstate0="+t.Storage+":1,version=v2.0")
	}
	return args
}
