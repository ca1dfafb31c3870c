package azure

import (
	"cmp"
	"slices"
	"strings"

	"loggia/api/azure/armid"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
)

const (
	diskAction = "Microsoft.Compute/disks"
	diskPath   = groupPath + compute + "/disks/{name}"

	notZoneRedundant = "it has one replica, and only image versions can be zone-redundant"
)

func (h *handler) managedDisks() kind {
	return h.snapshotKind(gallery.ManagedDisk, schema.ManagedDisk, showManagedDisk, h.applyManagedDisk)
}

// applyManaged sets what managed disks and images have in common.
func applyManaged(s *gallery.Snapshot, tree schema.Tree) error {
	if _, err := gallery.ParseSnapshotName(string(s.Ref.Name)); err != nil {
		return invalidName(err)
	}
	s.Location = locationOf(tree)
	s.Tags = tags(tree)
	s.Wire = keepStated(s, tree)
	s.HyperVGeneration = text(tree, "properties.hyperVGeneration")
	return refuseDiskProtection(tree)
}

func zoneRedundant(sku string) bool { return strings.HasSuffix(strings.ToUpper(sku), "_ZRS") }

func (h *handler) applyManagedDisk(r *request, s *gallery.Snapshot, tree schema.Tree) error {
	if err := applyManaged(s, tree); err != nil {
		return err
	}
	p := members(tree, "properties")
	s.SKU, s.OSType = text(tree, "sku.name"), text(p, "osType")
	switch {
	case zoneRedundant(s.SKU):
		return unsupported("sku.name", notZoneRedundant)
	case len(texts(tree, "zones")) > 0:
		return unsupported("zones", "a disk cannot be pinned to a zone")
	case s.ETag == 0:
		if err := h.managedDiskSource(r, p, s); err != nil {
			return err
		}
	}
	return applyDiskSize(s, gallery.LUNOS, s.Size, p, "properties")
}

// creationMembers says which create option each member of creationData belongs to.
var creationMembers = []struct{ name, option string }{{"uploadSizeBytes", "Upload"}, {"sourceUri", "Import"},
	{"sourceResourceId", "Copy"}, {"galleryImageReference", "FromImage"}, {"imageReference", "FromImage"}}

// managedDiskSource fills a new disk from its creationData.
func (h *handler) managedDiskSource(r *request, p schema.Tree, s *gallery.Snapshot) error {
	creation := members(p, "creationData")
	option := text(creation, "createOption")
	for _, m := range creationMembers {
		if m.option != option && requested(creation[m.name]) {
			return fault.At(fault.InvalidParameter, creationPath+"."+m.name,
				"%s needs the create option %s, not %s.", m.name, m.option, option)
		}
	}

	switch option {
	case "Upload":
		size := integer(creation, "uploadSizeBytes")
		if size <= gallery.PageSize || size%gallery.PageSize != 0 {
			return fault.At(fault.InvalidParameter, creationPath+".uploadSizeBytes",
				"The upload size %d must be the size of a fixed VHD file: a multiple of 512 bytes, including the 512-byte footer.", size)
		}
		s.Size = size - gallery.PageSize
		s.Staging = &gallery.Staging{Size: s.Size, Upload: true}
	case "Empty":
		s.Size = integer(p, "diskSizeGB") << 30
		if s.Size == 0 {
			return fault.At(fault.InvalidParameter, "properties.diskSizeGB", "An empty disk needs a size.")
		}
		s.Staging = &gallery.Staging{Size: s.Size}
	case "Copy":
		return h.copyDisk(r, s, text(creation, "sourceResourceId"), gallery.LUNOS, creationPath+".sourceResourceId")
	case "FromImage":
		return h.diskFromImage(r, creation, s)
	default:
		return h.snapshotSource(r, p, s)
	}
	return nil
}

func (h *handler) diskFromImage(r *request, creation schema.Tree, s *gallery.Snapshot) error {
	var given []string
	for _, reference := range []string{"galleryImageReference", "imageReference"} {
		for _, name := range []string{".id", ".sharedGalleryImageId", ".communityGalleryImageId"} {
			if text(creation, reference+name) != "" {
				given = append(given, reference+name)
			}
		}
	}
	if len(given) != 1 {
		return fault.At(fault.InvalidParameter, creationPath+".galleryImageReference",
			"FromImage needs exactly one of id, sharedGalleryImageId and communityGalleryImageId, not %d.", len(given))
	}
	id := text(creation, given[0])
	lun := gallery.LUNOS
	if parsed, err := armid.ParseID(id); err == nil && !parsed.Collection() && parsed.Type() == galleryAction+"/images" {
		id = parsed.Child("versions", "latest").String()
	}
	if reference, _ := cut(given[0]); member(creation, reference+".lun") != nil {
		lun = int(integer(creation, reference+".lun"))
	}
	return h.copyDisk(r, s, id, lun, creationPath+"."+given[0])
}

// copyDisk gives s one disk of another resource. Within a tenant both share the stored data.
func (h *handler) copyDisk(r *request, s *gallery.Snapshot, id string, lun int, at string) error {
	src, err := h.findSource(r, id, at)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(src.Disks, func(d gallery.VersionDisk) bool { return d.LUN == lun })
	if i < 0 {
		return fault.At(fault.InvalidParameter, at, "The source has no disk at LUN %d.", lun)
	}
	s.Size = src.Disks[i].SizeBytes
	if src.Foreign {
		s.Import = &gallery.Import{Source: src.Disks[i].Disk, Resource: id}
	} else {
		s.Disk = src.Disks[i].Disk
	}
	if lun == gallery.LUNOS {
		s.OSType = cmp.Or(s.OSType, src.OSType)
		s.HyperVGeneration = cmp.Or(s.HyperVGeneration, src.Generation)
		s.Architecture = src.Known.Architecture
	}
	return nil
}

func showManagedDisk(s resource.Snapshot) shown {
	s.Content.Size = s.Size
	out := showSnapshot(s)
	p := members(out.tree, "properties")
	delete(p, "incremental")
	const uploadSize = "creationData.uploadSizeBytes"
	set(p, uploadSize, integer(p, uploadSize)) // stored JSON decodes to a float, which would not equal a request's integer
	if s.AwaitsUpload() {
		p["diskState"] = "ReadyToUpload"
		if s.Staging.Import != "" || s.Importing() {
			p["diskState"] = "ActiveUpload"
		}
	}
	return out
}
