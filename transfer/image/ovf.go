package image

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"io"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"loggia/diskformat"
	"loggia/internal/remedy"
)

// maxDisks limits the disks of an OVA. Each keeps its tables in memory while the image is open.
const maxDisks = 16

// ovfEnvelope is the part of an OVF descriptor that locates the disks.
type ovfEnvelope struct {
	Files        []ovfFile `xml:"References>File"`
	Disks        []ovfDisk `xml:"DiskSection>Disk"`
	Items        []ovfItem `xml:"VirtualSystem>VirtualHardwareSection>Item"`
	StorageItems []ovfItem `xml:"VirtualSystem>VirtualHardwareSection>StorageItem"` // OVF 2
	Collection   *struct{} `xml:"VirtualSystemCollection"`

	Sizes       []ovfSize       `xml:"DeploymentOptionSection>Configuration"`
	BootOrder   []ovfBootDevice `xml:"VirtualSystem>BootOrderSection"`
	ExtraConfig []ovfSetting    `xml:"VirtualSystem>VirtualHardwareSection>ExtraConfig"`

	size     string // the id of the chosen size, or "" if there is only one
	bootDisk string // the id of the disk that is marked for booting, or ""
}

type ovfFile struct {
	ID        string `xml:"id,attr"`
	Href      string `xml:"href,attr"`
	ChunkSize string `xml:"chunkSize,attr"`
}

type ovfDisk struct {
	ID       string `xml:"diskId,attr"`
	File     string `xml:"fileRef,attr"`
	Parent   string `xml:"parentRef,attr"`
	Capacity string `xml:"capacity,attr"`
	Units    string `xml:"capacityAllocationUnits,attr"`
	Boot     string `xml:"boot,attr"` // oVirt
}

// ovfItem is a device: a controller, or a drive whose HostResource is a reference such as "ovf:/disk/vmdisk1".
type ovfItem struct {
	InstanceID, ResourceType, HostResource string
	Address                                string // a controller's bus number
	Parent, AddressOnParent                string // a drive's controller and unit number
	BootOrder                              string // oVirt; 1 is the first

	Sizes string `xml:"configuration,attr"` // the ids of the sizes that have the device; empty for all
}

// diskID returns the id of the disk in a drive. For another device, it returns something that is no disk's id.
func (i ovfItem) diskID() string {
	resource := strings.TrimSpace(i.HostResource)
	if strings.HasPrefix(strings.TrimPrefix(resource, "ovf:"), "/file/") {
		return resource
	}
	return path.Base(resource)
}

func decodeOVF(text []byte, into any) error {
	decoder := xml.NewDecoder(bytes.NewReader(bytes.ToValidUTF8(text, []byte("?"))))
	decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // only ASCII matters
	return decoder.Decode(into)
}

// parseOVF parses a descriptor, and keeps the devices and disks of one size, all in Items and Disks. The disk that is
// marked for booting comes first, and the others follow by their addresses in the machine.
func parseOVF(text []byte) (ovfEnvelope, error) {
	var e ovfEnvelope
	if err := decodeOVF(text, &e); err != nil {
		return e, refuse(diskformat.ErrInconsistent, "invalid OVF descriptor (%.200q); choose a disk with %s",
			err, remedy.Member)
	}
	e.Items = append(e.Items, e.StorageItems...)
	e.keepOneSize()
	if len(e.Disks) > maxDisks {
		return e, refuse(diskformat.ErrTooLarge, "the OVA has %d disks and the limit is %d; choose one with %s",
			len(e.Disks), maxDisks, remedy.Member)
	}

	addresses := e.diskAddresses()
	slices.SortStableFunc(e.Disks, func(a, b ovfDisk) int { return slices.Compare(addresses[a.ID], addresses[b.ID]) })
	e.moveBootDiskFirst()
	return e, nil
}

// diskAddresses returns a sort key for each disk id: controller type, bus, controller, unit and position in the list.
// OVF does not order controller types, so they rank by their first listed disk. Unattached disks come last.
func (e *ovfEnvelope) diskAddresses() map[string][]int {
	addresses := map[string][]int{}
	for _, d := range e.Disks {
		addresses[d.ID] = []int{math.MaxInt}
	}

	items := e.Items
	typeRanks := map[string]int{}
	for position, drive := range items {
		id := drive.diskID()
		if len(addresses[id]) != 1 {
			continue // not a disk, or a disk that is already attached
		}

		var controller ovfItem
		parent := strings.TrimSpace(drive.Parent)
		index := slices.IndexFunc(items, func(i ovfItem) bool { return parent != "" && strings.TrimSpace(i.InstanceID) == parent })
		if index >= 0 {
			controller = items[index]
		}

		if _, ranked := typeRanks[controller.ResourceType]; !ranked {
			typeRanks[controller.ResourceType] = position
		}
		addresses[id] = []int{typeRanks[controller.ResourceType], number(controller.Address), index,
			number(drive.AddressOnParent), position}
	}
	return addresses
}

// number returns the value of an optional number, or 0.
func number(text string) int {
	n, _ := strconv.Atoi(strings.TrimSpace(text))
	return n
}

// allocationUnits matches "byte", "byte * 2^30" and "byte * 10^9", without spaces and in lower case.
var allocationUnits = regexp.MustCompile(`^byte(?:\*(2|10)\^(\d{1,2}))?$`)

// capacity returns the declared size of the disk in bytes, or 0 if there is none. It is a float because the
// descriptor's number may exceed any integer. ok is false if the size is not a number of known units.
func (d ovfDisk) capacity() (size float64, ok bool) {
	if d.Capacity == "" {
		return 0, true
	}
	count, err := strconv.ParseUint(strings.TrimSpace(d.Capacity), 10, 64)
	units := allocationUnits.FindStringSubmatch(cmp.Or(strings.ToLower(strings.ReplaceAll(d.Units, " ", "")), "byte"))
	if err != nil || units == nil {
		return 0, false
	}
	base, _ := strconv.Atoi(units[1])
	exponent, _ := strconv.Atoi(units[2]) // 0 for plain bytes
	return float64(count) * math.Pow(float64(base), float64(exponent)), true
}
