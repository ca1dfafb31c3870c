// Package proxmox installs versions as VM templates on the local Proxmox VE node, with qm and pvesh. It follows
// a template that is migrated to another node.
//
// The current template has the name and the tag NAME-CHANNEL. The others are named NAME-CHANNEL-VERSION.
package proxmox

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/agent/driver"
	"loggia/diskformat"
	"loggia/internal/backoff"
)

const (
	// partialName is the name of a VM until its installation is verified, and again once its removal has begun.
	partialName = "loggia-partial"
	// withdrawnLock blocks cloning. Proxmox itself never sets it on a template, which has no snapshots.
	withdrawnLock = "rollback"
)

// baseStorageTypes rename a template's volumes from vm-* to base-*. Thick LVM and some plugins do not.
var baseStorageTypes = []string{"btrfs", "cifs", "dir", "glusterfs", "lvmthin", "nfs", "rbd", "zfs", "zfspool"}

type templates struct {
	unreadable string // the object in which the last Inspect missed a disk

	Config
	runner driver.Runner
	name   string // of the current template
	poll   time.Duration
}

// Staging asks for qcow2, because Proxmox guesses the format and could misread a raw disk.
func (t *templates) Staging() driver.Staging { return driver.Staging{Format: diskformat.QCOW2} }

func (t *templates) Plan(ctx context.Context, r driver.Release) (driver.Object, error) {
	guests, err := t.guests(ctx)
	if err != nil {
		return driver.Object{}, err
	}
	volumes, err := t.volumes(ctx, "localhost", t.Storage)
	if err != nil {
		return driver.Object{}, err
	}
	taken := map[scalar]bool{}
	for _, g := range guests {
		taken[g.VMID] = true
	}
	for _, v := range volumes { // Remove would take a former guest's volume for the template's
		taken[v.VMID] = true
	}
	size := t.MaxVMID - t.MinVMID + 1
	start := rand.IntN(size)
	for i := range size {
		if vmid := strconv.Itoa(t.MinVMID + (start+i)%size); !taken[scalar(vmid)] {
			data := map[string]string{"name": t.name, "storage": t.Storage}
			return driver.Object{Version: r.Version, ID: vmid + "/" + uuid.NewString(), Data: data}, nil
		}
	}
	return driver.Object{}, fmt.Errorf("no VMID from %d to %d is free; change min_vmid or max_vmid", t.MinVMID, t.MaxVMID)
}

// Install creates the VM without disks, and then imports them. qm create writes the UUID only after its imports, so
// an interruption would leave disks that cannot be told from somebody else's.
func (t *templates) Install(ctx context.Context, o driver.Object, r driver.Release) error {
	vmid, smbios, err := splitID(o)
	if err := errors.Join(err, t.checkDisks(r.Disks)); err != nil {
		return err
	}
	create := []string{"create", vmid, "--name=" + partialName, "--smbios1=uuid=" + smbios}
	v, err := t.qm(ctx, o, append(create, t.machineArgs(r, t.major(ctx))...)...)
	if err != nil {
		return err
	}
	if _, err = t.set(ctx, o, v, t.diskArgs(r)...); err != nil {
		return err
	}
	if v, err = t.qm(ctx, o, "template", vmid); err != nil {
		return err
	}
	if err := t.checkConverted(ctx, v, len(r.Disks)); err != nil {
		return err
	}
	if v, err = t.writeRecord(ctx, o, v); err != nil {
		return err
	}
	return t.mark(ctx, o, v, false)
}

// checkConverted reads back qm template, which exits 0 if its task fails, and sets the flag before it converts disks.
func (t *templates) checkConverted(ctx context.Context, v *vm, disks int) error {
	drives := v.drives(false)
	converted := v.value("template") == "1" && len(drives) >= disks
	if converted && slices.ContainsFunc(drives, func(id string) bool { return !strings.Contains(id, "base-"+v.id+"-") }) {
		var storage struct{ Type string }
		if err := t.get(ctx, &storage, "/storage/"+t.Storage); err != nil {
			return err
		}
		converted = !slices.Contains(baseStorageTypes, storage.Type)
	}
	if !converted {
		return fmt.Errorf("qm template %s did not convert the VM and all of its disks; see the node's task log", v.id)
	}
	return nil
}

// Inspect reports a template that has lost a disk as Partial, so that the agent replaces it. Remove spares it.
func (t *templates) Inspect(ctx context.Context, o driver.Object) (driver.State, error) {
	t.unreadable = ""
	for confirming := false; ; confirming = true {
		v, err := t.findIdle(ctx, o)
		if err != nil || v == nil {
			return driver.Absent, err
		}
		if v.value("name") == partialName {
			return driver.Partial, nil
		}
		volumes, err := t.volumes(ctx, v.node, v.storages(o)...)
		switch {
		case err != nil:
			return driver.Absent, err
		case t.missingDisk(ctx, v, volumes) == "":
			return driver.Installed, nil
		case confirming:
			t.unreadable = o.ID
			return driver.Partial, nil
		}
		// The storage may be slow, or the template may have just left the node.
		if err := backoff.Sleep(ctx, t.poll); err != nil {
			return driver.Absent, err
		}
	}
}

// Switch clears the old template first, because Packer would silently choose between two of one name.
func (t *templates) Switch(ctx context.Context, to *driver.Object, owned []driver.Object) error {
	var next *vm
	if to != nil {
		var err error
		if next, err = t.find(ctx, *to); err != nil {
			return err
		}
		if next == nil || next.value("name") == partialName {
			return fmt.Errorf("the template of version %s is missing or incomplete", to.Version)
		}
		if err := t.checkNameFree(ctx, *to, owned); err != nil {
			return err
		}

		if next.value("lock") == withdrawnLock {
			if next, err = t.set(ctx, *to, next, "--delete=lock"); err != nil {
				return err
			}
		}
		if lock := next.value("lock"); lock != "" && !marked(*to, next, true) {
			return fmt.Errorf("template %s is locked (%s)", next.id, lock)
		}
	}

	for _, o := range owned {
		if to != nil && o.ID == to.ID {
			continue
		}
		v, err := t.find(ctx, o)
		if err == nil && v != nil && (v.value("name") == currentName(o) || slices.Contains(v.tags(), currentName(o))) {
			err = t.mark(ctx, o, v, false)
		}
		if err != nil {
			return err
		}
	}

	if to == nil || marked(*to, next, true) {
		return nil
	}
	if err := t.mark(ctx, *to, next, true); err != nil {
		return err
	}

	// Another entry or agent may have taken the name at the same time. After a failed read, the next switch checks again.
	err := t.checkNameFree(ctx, *to, owned)
	if errors.Is(err, errNameTaken) {
		return errors.Join(err, t.Switch(ctx, nil, owned))
	}
	return err
}

// An object keeps the name and the storage that it was planned with, whatever the configuration says later.
func currentName(o driver.Object) string { return o.Data["name"] }
func storageOf(o driver.Object) string   { return o.Data["storage"] }

func nameOf(o driver.Object, current bool) string {
	if current {
		return currentName(o)
	}
	return currentName(o) + "-" + o.Version
}

func marked(o driver.Object, v *vm, current bool) bool {
	return v.value("name") == nameOf(o, current) && slices.Contains(v.tags(), currentName(o)) == current
}

// mark gives a template the name and tag of the current one, or those of a kept one. Other tags stay.
func (t *templates) mark(ctx context.Context, o driver.Object, v *vm, current bool) error {
	if marked(o, v, current) {
		return nil
	}
	args := []string{"--name=" + nameOf(o, current)}
	tags := slices.DeleteFunc(v.tags(), func(tag string) bool { return tag == currentName(o) })
	if current {
		tags = append(tags, currentName(o))
	}
	if len(tags) > 0 {
		args = append(args, "--tags="+strings.Join(tags, ";"))
	} else if len(v.tags()) > 0 {
		args = append(args, "--delete=tags")
	}
	changed, err := t.set(ctx, o, v, args...)
	if err == nil && !marked(o, changed, current) {
		err = fmt.Errorf("qm set %s did not change the name and tags", v.id)
	}
	return err
}

func (t *templates) Withdraw(ctx context.Context, o driver.Object) error {
	v, err := t.find(ctx, o)
	if err != nil || v == nil || v.value("lock") == withdrawnLock {
		return err
	}
	if v, err = t.set(ctx, o, v, "--lock="+withdrawnLock); err == nil && v.value("lock") != withdrawnLock {
		err = fmt.Errorf("qm set %s did not lock the template", v.id)
	}
	return err
}

// set changes a VM, unless its configuration has changed since it was read. It returns the VM as it is afterwards.
func (t *templates) set(ctx context.Context, o driver.Object, v *vm, options ...string) (*vm, error) {
	if err := t.change(ctx, v, "set", append([]string{"--digest=" + v.value("digest")}, options...)...); err != nil {
		return nil, err
	}
	return t.readBack(ctx, o, "set", v.id)
}

// change runs qm set or qm destroy, and passes the agent's own lock. qm knows only the VMs of the local node; pvesh
// reaches the others, but exits 0 if a task fails.
func (t *templates) change(ctx context.Context, v *vm, verb string, options ...string) error {
	if v.value("lock") == withdrawnLock {
		options = append(options, "--skiplock=1")
	}
	_, err := t.runner.Run(ctx, nil, "qm", append([]string{verb, v.id}, options...)...)
	if err != nil && strings.Contains(err.Error(), "/"+v.id+".conf' does not exist") {
		call := map[string][]string{"set": {"set", v.path() + "/config"}, "destroy": {"delete", v.path()}}[verb]
		_, err = t.runner.Run(ctx, nil, "pvesh", append(call, options...)...)
	}
	return err
}

// qm runs a command on the local node and returns the VM as it is afterwards. Options have the form --key=value, so that
// no value is read as an option.
func (t *templates) qm(ctx context.Context, o driver.Object, args ...string) (*vm, error) {
	if _, err := t.runner.Run(ctx, nil, "qm", args...); err != nil {
		return nil, err
	}
	return t.readBack(ctx, o, args[0], args[1])
}

func (t *templates) readBack(ctx context.Context, o driver.Object, verb, vmid string) (*vm, error) {
	v, err := t.find(ctx, o)
	if err == nil && v == nil {
		err = fmt.Errorf("VM %s is missing after qm %s; see the node's task log", vmid, verb)
	}
	return v, err
}
