package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/agent/driver"
)

// Remove never deletes a template because a disk is missing: a storage that is failing looks the same, and hides linked
// clones too. It renames a template before it destroys it, so that an interrupted removal is known by its name.
func (t *templates) Remove(ctx context.Context, o driver.Object) error {
	v, err := t.findIdle(ctx, o)
	if err != nil || v == nil {
		return err
	}
	if lock := v.value("lock"); lock != "" && lock != withdrawnLock {
		return fmt.Errorf("%w: template %s is locked (%s)", driver.ErrInUse, v.id, lock)
	}
	if v.value("protection") == "1" {
		return fmt.Errorf("%w: template %s is protected", driver.ErrInUse, v.id)
	}

	volumes, err := t.volumes(ctx, v.node, v.storages(o)...)
	if err != nil {
		return err
	}
	own := volumesOf(volumes, v.id)
	for _, clone := range volumes {
		if slices.ContainsFunc(own, func(id string) bool { return strings.HasPrefix(clone.ID, id+"/") }) {
			return fmt.Errorf("%w: VM %s is a linked clone of template %s", driver.ErrInUse, clone.VMID, v.id)
		}
	}

	if v.value("name") == partialName {
		if err := t.freeUnreferenced(ctx, v, own); err != nil {
			return err
		}
		return t.destroy(ctx, o, v)
	}

	if id := t.missingDisk(ctx, v, volumes); id != "" {
		return fmt.Errorf("template %s may be %w, and its disk %s cannot be read; if that is lost, run qm destroy %[1]s",
			v.id, driver.ErrInUse, id)
	}
	if t.unreadable == o.ID {
		return fmt.Errorf("template %s may be %w, and its disks can be read again", v.id, driver.ErrInUse)
	}

	if v, err = t.set(ctx, o, v, "--name="+partialName); err != nil {
		return err
	}
	if err = t.destroy(ctx, o, v); errors.Is(err, driver.ErrInUse) {
		return cmp.Or(t.mark(ctx, o, v, false), err)
	}
	return err
}

// freeUnreferenced deletes what an interrupted import or conversion left outside the configuration.
// qm destroy --destroy-unreferenced-disks would search every storage, where Plan has not checked the VMID.
func (t *templates) freeUnreferenced(ctx context.Context, v *vm, own []string) error {
	referenced := v.drives(true)
	for _, id := range own {
		if slices.Contains(referenced, id) {
			continue
		}
		// pvesh exits 0 if the task fails.
		if _, err := t.runner.Run(ctx, nil, "pvesh", "delete", v.volumePath(id)); err != nil {
			return err
		}
		volumes, err := t.volumes(ctx, v.node, storageIn(id))
		if err != nil {
			return err
		}
		if slices.Contains(volumesOf(volumes, v.id), id) {
			return fmt.Errorf("could not free the volume %s of an interrupted import; see the node's task log", id)
		}
	}
	return nil
}

// inUseRefusals are the errors with which qm destroy refuses a template before it has deleted anything. --purge would
// override the last two, but it also deletes the administrator's jobs.
var inUseRefusals = []string{"still in use by linked clone", "There is a replication job", "used in HA resources"}

func (t *templates) destroy(ctx context.Context, o driver.Object, v *vm) error {
	if err := t.change(ctx, v, "destroy"); err != nil {
		if slices.ContainsFunc(inUseRefusals, func(text string) bool { return strings.Contains(err.Error(), text) }) {
			return fmt.Errorf("%w: %w", driver.ErrInUse, err)
		}
		return err
	}
	if left, err := t.find(ctx, o); err != nil {
		return err
	} else if left != nil {
		return fmt.Errorf("qm destroy %s left the template; see the task log of the node %s", v.id, v.node)
	}
	// qm destroy only warns about a disk that it cannot free. Without the UUID, a later run cannot prove whose it is.
	volumes, err := t.volumes(ctx, v.node, v.storages(o)...)
	if left := volumesOf(volumes, v.id); err == nil && len(left) > 0 {
		err = fmt.Errorf("qm destroy %s left %s; delete that with pvesm free", v.id, strings.Join(left, ", "))
	}
	return err
}
