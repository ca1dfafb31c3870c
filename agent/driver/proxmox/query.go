package proxmox

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"loggia/agent/driver"
	"loggia/internal/backoff"
)

// maxPolls limits the wait for a task that an earlier agent process started.
const maxPolls = 30

var (
	objectID = regexp.MustCompile(`^([1-9][0-9]*)/([0-9a-f-]{36})$`) // VMID/UUID
	driveKey = regexp.MustCompile(`^(scsi|virtio|sata|ide|efidisk|tpmstate|unused)[0-9]+$`)
)

// scalar is a JSON value as text. Proxmox prints the same field as a number or as a string.
type scalar string

func (s *scalar) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, (*string)(s)) != nil {
		*s = scalar(data)
	}
	return nil
}

// get decodes a successful API read. Nothing is ever concluded from a failed one.
func (t *templates) get(ctx context.Context, into any, path string, options ...string) error {
	out, err := t.runner.Run(ctx, nil, "pvesh", append([]string{"get", path, "--output-format=json"}, options...)...)
	if err != nil {
		return err
	}
	if strings.TrimSpace(string(out)) == "null" || json.Unmarshal(out, into) != nil {
		return fmt.Errorf("pvesh get %s: unexpected output %.100q", path, out)
	}
	return nil
}

// major returns the major release of the local node. If that is unknown, it assumes a supported one: an older qm create
// refuses the newer defaults, whereas leaving them out would silently give clones that do not boot.
func (t *templates) major(ctx context.Context) int {
	var version struct{ Release scalar }
	if t.get(ctx, &version, "/version") == nil {
		number, _, _ := strings.Cut(string(version.Release), ".")
		if major, err := strconv.Atoi(number); err == nil {
			return major
		}
	}
	return 8
}

// guest is a VM or container on any node. Its name and template flag come from statistics, which lag, and which
// a node that is down lacks.
type guest struct {
	VMID, Name, Template, Tags scalar
	Node, Type                 string
}

func (t *templates) guests(ctx context.Context) (list []guest, err error) {
	err = t.get(ctx, &list, "/cluster/resources", "--type=vm")
	return list, err
}

// volume is a disk image. The ID of a linked clone's disk is that of its base, a slash, and its own name.
type volume struct {
	ID   string `json:"volid"`
	VMID scalar
}

// volumes lists storages as a node sees them. A file storage leaves out a volume that it cannot read, and still succeeds.
func (t *templates) volumes(ctx context.Context, node string, storages ...string) (all []volume, err error) {
	for _, storage := range storages {
		var list []volume
		if err := t.get(ctx, &list, contentPath(node, storage), "--content=images"); err != nil {
			return nil, err
		}
		all = append(all, list...)
	}
	return all, nil
}

func contentPath(node, storage string) string {
	return "/nodes/" + node + "/storage/" + storage + "/content"
}

// storageIn returns the storage that a volume ID names.
func storageIn(id string) string {
	storage, _, _ := strings.Cut(id, ":")
	return storage
}

// missingDisk returns a disk of a VM that a listing lacks and that cannot be read directly either, or "".
func (t *templates) missingDisk(ctx context.Context, v *vm, listed []volume) string {
	for _, id := range v.drives(false) {
		if !slices.ContainsFunc(listed, func(other volume) bool { return other.ID == id }) &&
			t.get(ctx, new(struct{}), v.volumePath(id)) != nil {
			return id
		}
	}
	return ""
}

// volumesOf returns the IDs of the volumes that a VMID owns.
func volumesOf(volumes []volume, vmid string) (ids []string) {
	for _, v := range volumes {
		if string(v.VMID) == vmid {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

// vm is the configuration of a VM.
type vm struct {
	id, node string
	config   map[string]scalar
}

func (v *vm) path() string { return "/nodes/" + v.node + "/qemu/" + v.id }

func (v *vm) volumePath(id string) string { return contentPath(v.node, storageIn(id)) + "/" + id }

func (v *vm) value(key string) string { return string(v.config[key]) }

func (v *vm) tags() []string { return splitTags(v.value("tags")) }

func splitTags(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(";, ", r) })
}

func (v *vm) hasUUID(uuid string) bool {
	return slices.Contains(strings.Split(v.value("smbios1"), ","), "uuid="+uuid)
}

// is reports whether the VM is an object's.
func (v *vm) is(o driver.Object) bool {
	vmid, uuid, err := splitID(o)
	return err == nil && vmid == v.id && v.hasUUID(uuid)
}

func (t *templates) read(ctx context.Context, g guest) (*vm, error) {
	v := &vm{id: string(g.VMID), node: g.Node}
	return v, t.get(ctx, &v.config, v.path()+"/config", "--current=1")
}

// drives returns the volume IDs in the configuration. Without all, it leaves out ISOs, the cloud-init drive and
// detached disks.
func (v *vm) drives(all bool) (ids []string) {
	for key, value := range v.config {
		options := strings.Split(string(value), ",")
		isVolume := driveKey.MatchString(key) && strings.Contains(options[0], ":") && !strings.HasPrefix(options[0], "/")
		if isVolume && (all || !slices.Contains(options, "media=cdrom") && !strings.HasPrefix(key, "unused")) {
			ids = append(ids, options[0])
		}
	}
	slices.Sort(ids)
	return ids
}

// storages returns where a VM's disks are, which a migration can change. Without disks, it is the planned storage.
func (v *vm) storages(o driver.Object) (storages []string) {
	for _, id := range v.drives(false) {
		storages = append(storages, storageIn(id))
	}
	if storages == nil {
		return []string{storageOf(o)}
	}
	return slices.Compact(storages)
}

// find returns an object's VM, or nil if its VMID is free or somebody else's. Only the SMBIOS UUID proves ownership:
// a clone inherits the tags and the description, and gets a new UUID.
func (t *templates) find(ctx context.Context, o driver.Object) (*vm, error) {
	vmid, uuid, err := splitID(o)
	if err != nil {
		return nil, err
	}
	guests, err := t.guests(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(guests, func(g guest) bool { return string(g.VMID) == vmid && g.Type == "qemu" })
	if i < 0 {
		return nil, nil
	}
	v, err := t.read(ctx, guests[i])
	if err != nil || !v.hasUUID(uuid) {
		return nil, err
	}
	return v, nil
}

// findIdle is like find, but first waits for the workers of qm create, template and destroy. They outlive qm, and so
// the agent, and qm create writes the UUID last.
func (t *templates) findIdle(ctx context.Context, o driver.Object) (*vm, error) {
	vmid, _, err := splitID(o)
	if err != nil {
		return nil, err
	}
	type task struct{ Type, Status string }
	for polls := 1; ; polls++ {
		var tasks []task
		if err := t.get(ctx, &tasks, "/nodes/localhost/tasks", "--source=active", "--vmid="+vmid); err != nil {
			return nil, err
		}
		i := slices.IndexFunc(tasks, func(task task) bool {
			return (task.Status == "" || task.Status == "RUNNING") &&
				slices.Contains([]string{"qmcreate", "qmtemplate", "qmdestroy"}, task.Type)
		})
		if i < 0 {
			return t.find(ctx, o)
		}
		if polls == maxPolls {
			return nil, fmt.Errorf("VM %s: the task %s is still running; see the node's task log", vmid, tasks[i].Type)
		}
		if err := backoff.Sleep(ctx, t.poll); err != nil {
			return nil, err
		}
	}
}

func splitID(o driver.Object) (vmid, uuid string, err error) {
	parts := objectID.FindStringSubmatch(o.ID)
	if parts == nil {
		return "", "", fmt.Errorf("%q in the journal is not a Proxmox template's VMID/UUID", o.ID)
	}
	return parts[1], parts[2], nil
}
