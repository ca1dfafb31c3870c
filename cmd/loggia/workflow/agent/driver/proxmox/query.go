package proxmox

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"loggia/cmd/loggia/workflow/agent/driver"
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

// guest is a VM or container on any node. The listing's names and template flags lag, so they are not used.
type guest struct {
	VMID       scalar
	Node, Type string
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

func (t *templates) volumes(ctx context.Context, storage string) (list []volume, err error) {
	err = t.get(ctx, &list, contentPath(storage), "--content=images")
	return list, err
}

func contentPath(storage string) string { return "/nodes/localhost/storage/" + storage + "/content" }

// volumesOf returns the IDs of the volumes that a VMID owns.
func volumesOf(volumes []volume, vmid string) (ids []string) {
	for _, v := range volumes {
		if string(v.VMID) == vmid {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

// vm is the configuration of a VM that the agent created.
type vm struct {
	id, node string
	config   map[string]scalar
}

func (v *vm) value(key string) string { return string(v.config[key]) }

func (v *vm) tags() []string {
	return strings.FieldsFunc(v.value("tags"), func(r rune) bool { return strings.ContainsRune(";, ", r) })
}

// drives returns the volume IDs in the configuration. Without cdroms, it leaves out ISOs and the cloud-init drive.
func (v *vm) drives(cdroms bool) (ids []string) {
	for key, value := range v.config {
		options := strings.Split(string(value), ",")
		if driveKey.MatchString(key) && (cdroms || !slices.Contains(options, "media=cdrom")) {
			ids = append(ids, options[0])
		}
	}
	slices.Sort(ids)
	return ids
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
	v := &vm{id: vmid, node: guests[i].Node}
	if err := t.get(ctx, &v.config, "/nodes/"+v.node+"/qemu/"+vmid+"/config", "--current=1"); err != nil {
		return nil, err
	}
	if !slices.Contains(strings.Split(v.value("smbios1"), ","), "uuid="+uuid) {
		return nil, nil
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
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(t.poll):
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
