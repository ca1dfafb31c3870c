package image

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file decides which disks of an OVA make up its machine, and which of them is the OS disk.

// ovfSize is a deployment option of an appliance.
type ovfSize struct {
	ID      string `xml:"id,attr"`
	Default string `xml:"default,attr"`
}

// ovfBootDevice is an entry of VMware's boot order.
type ovfBootDevice struct {
	InstanceID string `xml:"instanceId,attr"`
}

func isTrue(text string) bool {
	value, _ := strconv.ParseBool(strings.TrimSpace(text))
	return value
}

// keepOneSize chooses the default size, or else the first. It removes the devices and disks that only other sizes have.
func (e *ovfEnvelope) keepOneSize() {
	if len(e.Sizes) == 0 {
		return
	}
	preferred := slices.IndexFunc(e.Sizes, func(s ovfSize) bool { return isTrue(s.Default) })
	e.size = strings.TrimSpace(e.Sizes[max(preferred, 0)].ID)

	foreign := map[string]bool{} // by disk id; a disk that no size attaches stays
	for _, item := range e.Items {
		foreign[item.diskID()] = true
	}
	e.Items = itemsOfSize(e.Items, e.size)
	for _, item := range e.Items {
		delete(foreign, item.diskID())
	}
	e.Disks = slices.DeleteFunc(e.Disks, func(d ovfDisk) bool { return foreign[d.ID] })
}

// itemsOfSize returns the devices of a size. An item for that size overrides the common one with its InstanceID.
func itemsOfSize(all []ovfItem, size string) (items []ovfItem) {
	common := map[string]int{} // positions in items
	for _, item := range all {
		if strings.TrimSpace(item.Sizes) == "" {
			common[strings.TrimSpace(item.InstanceID)] = len(items)
			items = append(items, item)
		}
	}
	delete(common, "")

	for _, item := range all {
		if !slices.Contains(strings.Fields(item.Sizes), size) {
			continue
		}
		at, overrides := common[strings.TrimSpace(item.InstanceID)]
		if !overrides {
			items = append(items, item)
			continue
		}
		base := &items[at]
		base.HostResource = cmp.Or(item.HostResource, base.HostResource)
		base.Address = cmp.Or(item.Address, base.Address)
		base.Parent = cmp.Or(item.Parent, base.Parent)
		base.AddressOnParent = cmp.Or(item.AddressOnParent, base.AddressOnParent)
		base.BootOrder = cmp.Or(item.BootOrder, base.BootOrder)
	}
	return items
}

// moveBootDiskFirst makes the disk that is marked for booting the first one, if there is such a disk.
func (e *ovfEnvelope) moveBootDiskFirst() {
	for _, id := range e.bootOrder() {
		if at := slices.IndexFunc(e.Disks, func(d ovfDisk) bool { return d.ID == id }); at >= 0 {
			e.bootDisk = id
			e.Disks = slices.Concat(e.Disks[at:at+1], e.Disks[:at], e.Disks[at+1:])
			return
		}
	}
}

// busNames has VMware's name for each ResourceType of a controller.
var busNames = map[int]string{5: "ide", 6: "scsi", 20: "sata"}

// bootOrder returns the disk ids of the devices that the vendors' extensions mark for booting, the first choice first.
func (e *ovfEnvelope) bootOrder() (ids []string) {
	devices := map[string]ovfItem{}
	for _, item := range e.Items {
		devices[strings.TrimSpace(item.InstanceID)] = item
	}
	delete(devices, "")
	for _, entry := range e.BootOrder {
		ids = append(ids, devices[strings.TrimSpace(entry.InstanceID)].diskID())
	}

	slots := map[string]string{} // disk ids by names such as scsi0:1
	for _, drive := range e.Items {
		controller := devices[strings.TrimSpace(drive.Parent)]
		bus := busNames[number(controller.ResourceType)]
		slots[fmt.Sprintf("%s%d:%d", bus, number(controller.Address), number(drive.AddressOnParent))] = drive.diskID()
	}
	for _, setting := range e.ExtraConfig {
		if !strings.EqualFold(setting.Key, "bios.hddOrder") {
			continue
		}
		for name := range strings.SplitSeq(strings.ToLower(setting.Value), ",") {
			if id, ok := slots[strings.TrimSpace(name)]; ok {
				ids = append(ids, id)
			}
		}
	}

	ranked := slices.DeleteFunc(slices.Clone(e.Items), func(i ovfItem) bool { return number(i.BootOrder) < 1 })
	slices.SortStableFunc(ranked, func(a, b ovfItem) int { return cmp.Compare(number(a.BootOrder), number(b.BootOrder)) })
	for _, item := range ranked {
		ids = append(ids, item.diskID())
	}

	for _, d := range e.Disks {
		if isTrue(d.Boot) {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// omissions returns a warning for each blank disk, and for each listed file that is not a disk of the machine.
func (e *ovfEnvelope) omissions() (warnings []string) {
	for _, d := range e.Disks {
		if d.File == "" {
			warnings = append(warnings, fmt.Sprintf("skipped disk %.80q of the OVA: it is blank and has no file", d.ID))
		}
	}
	for _, f := range e.Files[:min(len(e.Files), maxMembers)] {
		if !slices.ContainsFunc(e.Disks, func(d ovfDisk) bool { return d.File == f.ID }) {
			warnings = append(warnings, leftOut(f.Href, e.size))
		}
	}
	return warnings
}

func leftOut(file, size string) string {
	if size == "" {
		return fmt.Sprintf("left out the file %.200q of the OVA: it is not a disk of the machine", file)
	}
	return fmt.Sprintf("left out the file %.200q of the OVA: it is not a disk of the machine in its size %.80q", file, size)
}

// Omissions returns a warning for each disk and file of an OVF descriptor that an image of its OVA leaves out.
func Omissions(descriptor []byte) []string {
	e, err := parseOVF(descriptor)
	if err != nil || !slices.ContainsFunc(e.Disks, func(d ovfDisk) bool { return d.File != "" }) {
		return nil
	}
	return e.omissions()
}
