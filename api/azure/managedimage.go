package azure

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
)

const (
	osDiskPath    = storagePath + ".osDisk"
	dataDisksPath = storagePath + ".dataDisks"
)

func (h *handler) managedImages() kind {
	k := h.snapshotKind(gallery.ManagedImage, schema.ManagedImage, showManagedImage, h.applyManagedImage)
	k.created = http.StatusCreated
	return k
}

func (h *handler) applyManagedImage(r *request, s *gallery.Snapshot, tree schema.Tree) error {
	if err := applyManaged(s, tree); err != nil {
		return err
	}
	switch {
	case requested(member(tree, "properties.sourceVirtualMachine")):
		return unsupported("properties.sourceVirtualMachine", "Loggia does not manage virtual machines; use a managed disk or a snapshot")
	case flag(tree, storagePath+".zoneResilient"):
		return unsupported(storagePath+".zoneResilient", notZoneRedundant)
	case s.ETag == 0:
		if err := h.managedImageSources(r, s, tree); err != nil {
			return err
		}
	}

	data := objects(tree, dataDisksPath)
	fixed := fault.At(fault.PropertyChangeNotAllowed, dataDisksPath, "Data disks cannot be added or removed. Create another image.")
	if len(data) != len(s.DataDisks) {
		return fixed
	}
	for i, disk := range data {
		size := dataDiskSize(s, disk)
		if size == 0 {
			return fixed
		}
		if err := applyImageDisk(s, int(integer(disk, "lun")), size, disk, fmt.Sprintf("%s[%d]", dataDisksPath, i)); err != nil {
			return err
		}
	}

	return applyImageDisk(s, gallery.LUNOS, s.Size, members(tree, osDiskPath), osDiskPath)
}

// dataDiskSize returns the size of the stored disk with the element's LUN, or 0.
func dataDiskSize(s *gallery.Snapshot, element schema.Tree) int64 {
	for _, d := range s.DataDisks {
		if int64(d.LUN) == integer(element, "lun") {
			return d.SizeBytes
		}
	}
	return 0
}

func applyImageDisk(s *gallery.Snapshot, lun int, size int64, disk schema.Tree, at string) error {
	switch {
	case requested(disk["diskEncryptionSet"]):
		return unsupported(at+".diskEncryptionSet", onlyVersions)
	case zoneRedundant(text(disk, "storageAccountType")):
		return unsupported(at+".storageAccountType", notZoneRedundant)
	}
	return applyDiskSize(s, lun, size, disk, at)
}

func (h *handler) managedImageSources(r *request, s *gallery.Snapshot, tree schema.Tree) error {
	s.OSType = text(tree, osDiskPath+".osType")
	if err := h.imageDiskSource(r, s, members(tree, osDiskPath), osDiskPath); err != nil {
		return err
	}
	s.HyperVGeneration = cmp.Or(s.HyperVGeneration, gallery.GenerationV1)
	for i, disk := range objects(tree, dataDisksPath) {
		at := fmt.Sprintf("%s[%d]", dataDisksPath, i)
		var source gallery.Snapshot
		if err := h.imageDiskSource(r, &source, disk, at); err != nil {
			return err
		}
		if source.Import != nil {
			return fault.At(fault.InvalidParameter, at,
				"A data disk must be a managed disk or snapshot of this tenant. Create a managed disk from this source first.")
		}
		s.DataDisks = append(s.DataDisks, gallery.VersionDisk{LUN: int(integer(disk, "lun")), Disk: source.Disk, SizeBytes: source.Size})
	}
	slices.SortFunc(s.DataDisks, func(a, b gallery.VersionDisk) int { return a.LUN - b.LUN })
	return nil
}

func (h *handler) imageDiskSource(r *request, into *gallery.Snapshot, disk schema.Tree, at string) error {
	given := slices.DeleteFunc([]string{"managedDisk.id", "snapshot.id", "blobUri"}, func(name string) bool {
		return text(disk, name) == ""
	})
	if len(given) != 1 {
		return fault.At(fault.InvalidParameter, at, "Specify exactly one of managedDisk, snapshot and blobUri, not %d.", len(given))
	}
	source := text(disk, given[0])
	at = at + "." + given[0]
	if given[0] == "blobUri" {
		into.Import = &gallery.Import{URI: source}
		return checkURI(source, at)
	}
	return h.copyDisk(r, into, source, gallery.LUNOS, at)
}

func showManagedImage(s resource.Snapshot) shown {
	t := envelope{id: s.Scope(), name: string(s.Ref.Name), kind: s.Ref.Kind.Type(), location: s.Location, tags: s.Tags}.on(kept(s.Wire))
	show := func(disk schema.Tree, lun int, size int64) {
		set(disk, "diskSizeGB", diskSizeGB(&s.Snapshot, lun, size))
		disk["caching"] = cmp.Or(text(disk, "caching"), gallery.CachingNone)
		disk["storageAccountType"] = cmp.Or(text(disk, "storageAccountType"), string(gallery.StandardLRS))
	}
	show(made(t, osDiskPath), gallery.LUNOS, s.Size)
	data := []any{}
	for _, disk := range objects(t, dataDisksPath) {
		show(disk, int(integer(disk, "lun")), dataDiskSize(&s.Snapshot, disk))
		disk["lun"] = integer(disk, "lun")
		data = append(data, disk)
	}
	always(t, dataDisksPath, data)
	set(t, "properties.hyperVGeneration", s.HyperVGeneration)
	set(t, "properties.provisioningState", string(s.State))
	if s.Import != nil && s.Import.Failed() {
		always(t, "properties.failure", map[string]any{"reason": string(s.Import.Reason), "message": s.Import.Message})
	}
	return shown{tree: t, etag: s.ETag, location: s.Location, operation: s.Operation}
}
