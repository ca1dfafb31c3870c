//go:build unix

package fakepve

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"
)

var (
	driveOption = regexp.MustCompile(`^(scsi([12]?[0-9]|30)|sata[0-5]|efidisk0|tpmstate0)$`)
	// formats has the values that each other option accepts.
	formats = map[string]string{
		"name": `(?i)[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*`, "tags": `\w[\w+.-]*(;\w[\w+.-]*)*`,
		"smbios1": `uuid=[0-9a-f-]{36}`, "ostype": `l26|win10|win11`, "arch": `x86_64|aarch64`, "bios": `seabios|ovmf`,
		"machine": `q35`, "scsihw": `virtio-scsi-single`, "boot": `order=(scsi|sata)0`, "lock": `backup|create|rollback`,
		"memory": `\d+`, "cores": `\d+`, "net0": `virtio,.+`, "net1": `virtio,.+`, "serial0": `socket`, "description": `(?s).*`,
		"protection": `[01]`, "skiplock": `[01]`, "digest": `[0-9a-f]{40}`, "delete": `tags|lock`, "ciuser": `.*`,
		"ipconfig0": `ip=.+`, "ipconfig1": `ip=.+`, "cpu": `host|kvm64|x86-64-v[234](-AES)?`, "ciupgrade": `[01]`,
	}
	errKilled = errors.New("killed")
)

func (s *State) qm(c command) error {
	for key, value := range c.options {
		format, known := formats[key]
		if strings.HasPrefix(s.Release, "7.") && (key == "ciupgrade" || key == "cpu" && strings.HasPrefix(value, "x86-64-v")) {
			known = false // qemu-server 8.0.2 and 8.0.4 added them
		}
		if !driveOption.MatchString(key) && (!known || !regexp.MustCompile(`^(?:`+format+`)$`).MatchString(value)) {
			return fmt.Errorf("400 Parameter verification failed.\n%s: invalid format", key)
		}
	}
	verb, vmid := c.line[1], c.operands[0]
	if verb == "create" {
		return s.create(c, vmid)
	}
	g := s.Guests[vmid]
	if g == nil || g.Node != c.node || g.Type != "qemu" {
		//lint:ignore ST1005 Proxmox capitalizes this message
		return fmt.Errorf("Configuration file 'nodes/%s/qemu-server/%s.conf' does not exist", c.node, vmid)
	}
	if verb == "unlock" {
		delete(g.Config, "lock")
		return nil
	}
	if lock := g.Config["lock"]; lock != "" && c.options["skiplock"] != "1" {
		return fmt.Errorf("VM is locked (%s)", lock)
	}
	switch verb {
	case "set":
		return s.set(c, vmid, g)
	case "template":
		return s.template(c, vmid, g)
	case "clone":
		return s.clone(c, g)
	case "destroy":
		return s.destroy(c, vmid, g)
	}
	return fmt.Errorf("unknown command 'qm %s'", verb)
}

// create reserves the VMID with an unmarked configuration. Its worker writes the rest.
func (s *State) create(c command, vmid string) error {
	if g := s.Guests[vmid]; g != nil {
		return fmt.Errorf("unable to create VM %s - VM %[1]s already exists on node '%s'", vmid, g.Node)
	}
	g := &Guest{Node: nodeName, Type: "qemu", Config: map[string]string{"lock": "create"}}
	s.Guests[vmid] = g
	if c.fault == Detached {
		s.Worker = c.line
		return errKilled
	}
	g.Config = map[string]string{"smbios1": "uuid=" + uuid.NewString()}
	err := s.set(c, vmid, g)
	if err != nil {
		delete(s.Guests, vmid)
	}
	return err
}

func (s *State) finishWorker(dir string) error {
	c := parse(dir, s.Worker)
	s.Worker = nil
	if c.line[1] == "create" {
		delete(s.Guests, c.operands[0])
	}
	return s.qm(c)
}

func (s *State) set(c command, vmid string, g *Guest) error {
	if digest, ok := c.options["digest"]; ok && digest != g.digest() {
		return errors.New("checksum mismatch (file change by other user?)")
	}
	for _, key := range slices.Sorted(maps.Keys(c.options)) {
		switch value := c.options[key]; {
		case key == "digest" || key == "skiplock":
		case key == "delete":
			delete(g.Config, value)
		case driveOption.MatchString(key):
			drive, err := s.createDrive(c, vmid, value)
			if err != nil {
				return err
			}
			g.Config[key] = drive
		default:
			g.Config[key] = value
		}
	}
	return nil
}

// allocate adds a volume. If name is empty, it is the VM's next disk.
func (s *State) allocate(storage, base, vmid, name string) string {
	for n := 0; name == ""; n++ {
		name = fmt.Sprintf("vm-%s-disk-%d", vmid, n)
		for id := range s.Volumes {
			if strings.Contains(id, name) {
				name = ""
			}
		}
	}
	if s.Storages[storage] == "dir" {
		name = vmid + "/" + name + ".qcow2"
	}
	id := storage + ":" + path.Join(base, name)
	s.Volumes[id] = Volume{VMID: vmid}
	return id
}

func (s *State) createDrive(c command, vmid, value string) (string, error) {
	options := strings.Split(value, ",")
	storage, size, _ := strings.Cut(options[0], ":")
	if s.Storages[storage] == "" {
		return "", fmt.Errorf("storage '%s' does not exist", storage)
	}
	if size == "cloudinit" {
		return s.allocate(storage, "", vmid, "vm-"+vmid+"-cloudinit") + ",media=cdrom", nil
	}
	drive := []string{s.allocate(storage, "", vmid, "")}
	for _, option := range options[1:] {
		source, isImport := strings.CutPrefix(option, "import-from=")
		if !isImport {
			drive = append(drive, option)
			continue
		}
		if c.fault == Halfway { // the configuration does not refer to the volume yet
			return "", errKilled
		}
		data, err := os.ReadFile(source)
		file := filepath.Join(c.dir, uuid.NewString())
		if err != nil || size != "0" || os.WriteFile(file, data, 0o600) != nil {
			delete(s.Volumes, drive[0])
			return "", fmt.Errorf("cannot import from '%s'", source)
		}
		s.Volumes[drive[0]] = Volume{VMID: vmid, File: file}
	}
	return strings.Join(drive, ","), nil
}

func (s *State) template(c command, vmid string, g *Guest) error {
	if g.Config["template"] == "1" {
		return errors.New("you can't convert a template to a template")
	}
	if c.fault == Detached {
		s.Worker = c.line
		return errKilled
	}
	g.Config["template"] = "1"
	for _, drive := range g.drives() {
		id := g.Volume(drive)
		if storage, _, _ := strings.Cut(id, ":"); s.Storages[storage] == "lvm" || strings.Contains(id, "cloudinit") {
			continue
		}
		base := strings.Replace(id, "vm-"+vmid, "base-"+vmid, 1)
		s.Volumes[base] = s.Volumes[id]
		delete(s.Volumes, id)
		if c.fault == Halfway {
			fmt.Fprintln(os.Stderr, "could not convert the disk")
			return nil
		}
		g.Config[drive] = strings.Replace(g.Config[drive], id, base, 1)
	}
	return nil
}

// clone makes a linked clone, with everything of the template but its UUID. LVM volumes do not name their base.
func (s *State) clone(c command, template *Guest) error {
	vmid := c.operands[len(c.operands)-1]
	if s.Guests[vmid] != nil {
		return fmt.Errorf("unable to create VM %s: config file already exists", vmid)
	}
	g := &Guest{Node: nodeName, Type: "qemu", Config: maps.Clone(template.Config)}
	delete(g.Config, "template")
	g.Config["smbios1"] = "uuid=" + uuid.NewString()
	g.Config["name"] = cmp.Or(c.options["name"], "Copy-of-VM-"+g.Config["name"])
	for _, drive := range g.drives() {
		id := g.Volume(drive)
		storage, base, _ := strings.Cut(id, ":")
		if strings.HasPrefix(s.Storages[storage], "lvm") || !strings.Contains(base, "base-") {
			base = ""
		}
		g.Config[drive] = strings.Replace(g.Config[drive], id, s.allocate(storage, base, vmid, ""), 1)
	}
	s.Guests[vmid] = g
	return nil
}

func (s *State) hasClone(base string) bool {
	for id := range s.Volumes {
		if strings.HasPrefix(id, base+"/") {
			return true
		}
	}
	return false
}

func (s *State) destroy(c command, vmid string, g *Guest) error {
	if g.Config["protection"] == "1" {
		return fmt.Errorf("can't remove VM %s - protection mode enabled", vmid)
	}
	if g.HA {
		return fmt.Errorf("unable to remove VM %s - used in HA resources and purge parameter not set", vmid)
	}
	if g.Replicated {
		return errors.New("There is a replication job '" + vmid + "-0' for guest '" + vmid + "'")
	}
	for _, drive := range g.drives() {
		if id := g.Volume(drive); s.hasClone(id) {
			return fmt.Errorf("base volume '%s' is still in use by linked cloned", id)
		}
	}
	for _, drive := range g.drives() {
		if id := g.Volume(drive); s.Volumes[id].Busy {
			fmt.Printf("WARN: could not remove disk '%s'\n", id)
		} else {
			delete(s.Volumes, id)
		}
		if c.fault == Halfway {
			return errKilled
		}
	}
	delete(s.Guests, vmid)
	return nil
}
