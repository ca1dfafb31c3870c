package azure

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"loggia/api/audit"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
)

type sourceService interface {
	Source(ctx context.Context, into gallery.SubscriptionID, id string) (resource.Source, error)
	CheckStorageAccount(ctx context.Context, id string) error
}

const storagePath = "properties.storageProfile"

// sources fills in the disks of a new version from the sources in its body. The caller must be allowed to read each.
func (h *handler) sources(r *request, a artifact, tree schema.Tree, v *gallery.ImageVersion) error {
	if a.kind == gallery.ArtifactApplication {
		return h.packageSources(tree, v)
	}

	storage := members(tree, storagePath)
	for _, name := range []string{"source.id", "source.communityGalleryImageId"} {
		if text(storage, name) != "" {
			return h.wholeSource(r, tree, v, storagePath+"."+name)
		}
	}
	if text(storage, "source.virtualMachineId") != "" {
		return fault.At(fault.InvalidParameter, storagePath+".source.virtualMachineId",
			"Virtual machines are not supported as a source; use a gallery image version or snapshots.")
	}

	if err := checkDistinctSources(storage); err != nil {
		return err
	}
	if os, ok := storage["osDiskImage"].(map[string]any); ok {
		if err := h.diskSource(r, os, gallery.LUNOS, storagePath+".osDiskImage.source", v); err != nil {
			return err
		}
	}
	for i, d := range objects(storage, "dataDiskImages") {
		if err := h.diskSource(r, d, int(integer(d, "lun")), fmt.Sprintf("%s.dataDiskImages[%d].source", storagePath, i), v); err != nil {
			return err
		}
	}

	slices.SortFunc(v.Disks, func(a, b gallery.VersionDisk) int { return a.LUN - b.LUN })
	slices.SortFunc(v.Imports, func(a, b gallery.DiskImport) int { return a.LUN - b.LUN })
	return nil
}

// checkDistinctSources refuses a resource that is named for two disks, as Azure does.
func checkDistinctSources(storage schema.Tree) error {
	seen := map[string]bool{}
	for _, disk := range append(objects(storage, "dataDiskImages"), members(storage, "osDiskImage")) {
		id := text(disk, "source.id")
		if id == "" || text(disk, "source.uri") != "" { // beside a URI, the id names a storage account
			continue
		}
		if seen[strings.ToLower(id)] {
			return fault.At(fault.InvalidParameter, storagePath,
				"'%s' is the source of two disks. Sources must be unique; use a copy of it.", id)
		}
		seen[strings.ToLower(id)] = true
	}
	return nil
}

// wholeSource takes all disks of another version, or a snapshot as the only disk.
func (h *handler) wholeSource(r *request, tree schema.Tree, v *gallery.ImageVersion, at string) error {
	id := text(tree, at)
	src, err := h.findSource(r, id, at)
	if err == nil {
		err = h.checkTraits(r, v, src, id, at)
	}
	if err != nil {
		return err
	}
	for _, d := range src.Disks {
		d.HostCaching = orDefault(cachingOf(tree, d.LUN), d.HostCaching)
		v.Disks = append(v.Disks, d)
	}
	if src.Foreign {
		v.Imports = importsOf(v.Disks, id)
		v.Disks = nil
	}
	return nil
}

func cachingOf(tree schema.Tree, lun int) string {
	if lun == gallery.LUNOS {
		return text(tree, storagePath+".osDiskImage.hostCaching")
	}
	for _, d := range objects(tree, storagePath+".dataDiskImages") {
		if int(integer(d, "lun")) == lun {
			return text(d, "hostCaching")
		}
	}
	return ""
}

// importsOf returns the imports that copy disks from another domain.
func importsOf(disks []gallery.VersionDisk, id string) []gallery.DiskImport {
	var out []gallery.DiskImport
	for _, d := range disks {
		out = append(out, gallery.DiskImport{LUN: d.LUN, HostCaching: d.HostCaching, Import: gallery.Import{Source: d.Disk, Resource: id}})
	}
	return out
}

// diskSource takes one disk from what its source names: a snapshot, or a URI to import.
func (h *handler) diskSource(r *request, disk schema.Tree, lun int, at string, v *gallery.ImageVersion) error {
	caching := text(disk, "hostCaching")
	id := text(disk, "source.id")
	uri := text(disk, "source.uri")
	account := text(disk, "source.storageAccountId")

	switch {
	case uri != "":
		account = cmp.Or(account, id) // older clients put the account here
		if err := checkURI(uri, at+".uri"); err != nil {
			return err
		}
		if err := h.account(r, account, at+".storageAccountId"); err != nil {
			return err
		}
		v.Imports = append(v.Imports,
			gallery.DiskImport{LUN: lun, HostCaching: caching, Import: gallery.Import{URI: uri, Account: account}})
		return nil
	case id != "":
		src, err := h.findSource(r, id, at+".id")
		if err == nil && lun == gallery.LUNOS {
			err = h.checkTraits(r, v, src, id, at+".id")
		}
		if err != nil {
			return err
		}
		if len(src.Disks) != 1 {
			return fault.At(fault.InvalidParameter, at+".id",
				"The source has %d disks. Set it as storageProfile.source.id, or use a snapshot.", len(src.Disks))
		}

		// Copies of one resource share a disk, and a version can have each disk once. The import shares the chunks.
		repeated := slices.ContainsFunc(v.Disks, func(d gallery.VersionDisk) bool { return d.Disk == src.Disks[0].Disk })
		if src.Foreign || repeated {
			v.Imports = append(v.Imports,
				gallery.DiskImport{LUN: lun, HostCaching: caching, Import: gallery.Import{Source: src.Disks[0].Disk, Resource: id}})
			return nil
		}
		v.Disks = append(v.Disks, gallery.VersionDisk{LUN: lun, Disk: src.Disks[0].Disk, HostCaching: caching})
		return nil
	}
	return fault.At(fault.InvalidParameter, at, "The disk needs a source: an id of a snapshot, or a uri with its storageAccountId.")
}

// packageSources takes an application's package and default configuration.
func (h *handler) packageSources(tree schema.Tree, v *gallery.ImageVersion) error {
	for lun, name := range []string{"mediaLink", "defaultConfigurationLink"} {
		at := "properties.publishingProfile.source." + name
		link := text(tree, at)
		if link == "" {
			if lun == 0 {
				return fault.At(fault.InvalidParameter, at, "The package URL is required.")
			}
			continue
		}
		if err := checkURI(link, at); err != nil {
			return err
		}
		v.Imports = append(v.Imports, gallery.DiskImport{LUN: lun, Import: gallery.Import{URI: link}})
	}
	return nil
}

// checkURI refuses a URI that can never be fetched. The importing node decides later whether its origin is allowed.
func checkURI(text, at string) error {
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "https" && u.Scheme != "http") || u.Host == "" || u.User != nil || len(text) > 2048 {
		return fault.At(fault.InvalidParameter, at, "The link must be an http or https URL of at most 2048 bytes without user information.")
	}
	return nil
}

// account checks the storage account at a member of the body, if it names one.
func (h *handler) account(r *request, id, at string) error {
	if id == "" {
		return nil
	}
	return linkedFault(h.o.Services.Sources.CheckStorageAccount(r.Context(), id), at)
}

// findSource resolves the id at a member of the body.
func (h *handler) findSource(r *request, id, at string) (resource.Source, error) {
	if id == "" {
		return resource.Source{}, fault.At(fault.InvalidParameter, at, "The resource id of the source is required.")
	}
	src, err := h.o.Services.Sources.Source(r.sourceContext(), r.sub(), id)
	if src.Encrypted && r.vars["version"] == "" {
		return src, fault.At(fault.OperationNotAllowed, at, "An encrypted version can only be the source of another encrypted version.")
	}
	return src, linkedFault(err, at)
}

// linkedFault gives an error about a referenced resource the code that ARM uses for it.
func linkedFault(err error, at string) error {
	switch gallery.KindOf(err) {
	case gallery.ErrInvalid:
		return fault.At(fault.InvalidParameter, at, "%s", publicMessage(err))
	case gallery.ErrNotFound:
		return fault.At(fault.NotFound, at, "%s", publicMessage(err))
	case gallery.ErrForbidden:
		return fault.At(fault.LinkedAuthorization, at, "%s", publicMessage(err))
	}
	return err
}

const sourceReplacedWarning = "The source now has different contents. The version already existed and keeps its original disks. " +
	"Create a new version to publish the new contents."

// sourceReplaced reports whether a PUT names an existing version whose source has been replaced under the same id.
// A source that is gone, or that the caller may not read, does not count.
func (h *handler) sourceReplaced(r *request, a artifact) bool {
	if r.Method != http.MethodPut {
		return false
	}
	stored, err := h.loadVersion(r, a)
	now := gallery.ImageVersion{Ref: stored.Ref, Location: stored.Location}
	probe := *r
	ctx, _ := audit.WithSources(r.Context()) // nothing is copied, so nothing is logged
	probe.Request = r.WithContext(ctx)
	if err != nil || h.sources(&probe, a, kept(stored.Wire), &now) != nil {
		return false
	}
	for _, i := range now.Imports {
		now.Disks = append(now.Disks, gallery.VersionDisk{LUN: i.LUN, Disk: i.Source})
	}
	return slices.ContainsFunc(now.Disks, func(d gallery.VersionDisk) bool {
		return h.o.Services.Galleries.SourceReplaced(r.Context(), &stored.ImageVersion, d.LUN, d.Disk)
	})
}

func wholeGiB(bytes int64) int64 { return (bytes + 1<<30 - 1) >> 30 }

// applyDiskSize reads the diskSizeGB of the disk at a LUN. size is that of its content, which is 0 until it is imported.
func applyDiskSize(s *gallery.Snapshot, lun int, size int64, disk schema.Tree, at string) error {
	requested := integer(disk, "diskSizeGB")
	if requested != 0 && requested < wholeGiB(size) {
		return fault.At(fault.InvalidParameter, at+".diskSizeGB",
			"The disk has %d GB and cannot shrink to %d GB. Omit diskSizeGB, or set it to at least %[1]d.", wholeGiB(size), requested)
	}
	s.Pending = slices.DeleteFunc(s.Pending, func(p gallery.PendingDisk) bool { return p.LUN == lun })
	if requested > wholeGiB(size) || s.RepeatsDisk(lun) {
		s.Pending = append(s.Pending, gallery.PendingDisk{LUN: lun, GiB: requested})
		slices.SortFunc(s.Pending, func(a, b gallery.PendingDisk) int { return a.LUN - b.LUN })
	}
	if len(s.Pending) == 0 {
		s.Pending = nil // an empty list would count as a use of cluster version 11
	}
	return nil
}

// diskSizeGB returns the size to show for the disk at a LUN: the requested one while the disk grows.
func diskSizeGB(s *gallery.Snapshot, lun int, size int64) int64 {
	return max(wholeGiB(size), s.PendingGiB(lun))
}
